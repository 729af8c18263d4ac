//! `--seeds` of `coracle run` and `coracle envtest`: the search for faults that break a controller.
//!
//! Each run is a trial: this program again, with the same arguments and a directory that holds its rules. So a trial
//! does what `--rules` does later, and no state of one cluster reaches the next.
//!
//! ```text
//! seed ─► rules ─► trial ─► judge ─► shrink ─► tell ─► confirm ─► late, or a finding ─► YAML, JUnit, page
//! ```

mod confirm;
mod content;
mod examine;
mod finding;
mod inventory;
mod judge;
mod junit;
mod options;
mod proof;
mod search;
mod settle;
mod trial;
mod waits;

pub use self::inventory::Inventory;
pub use self::options::SuiteOptions;
pub use self::search::Search;
pub use self::settle::settle;
pub use self::trial::{Order, Outcome, TRIAL_VARIABLE, Trial, read, write};
