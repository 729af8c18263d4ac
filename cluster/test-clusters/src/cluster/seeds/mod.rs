//! `coracle run --seeds`: the search for faults that break a suite.
//!
//! Each run is a trial: this program again, with the same arguments and a directory that holds its rules. So a trial
//! does what `--rules` does later, and no state of one cluster reaches the next.

mod finding;
mod search;
mod trial;

pub use self::search::{Search, SeedOptions};
pub use self::trial::{TRIAL_VARIABLE, Trial};
