//! The salvage of a stopped member whose log, snapshot or identity file is damaged.
//!
//! ```text
//!  sled or the snapshot, whichever is whole and newer
//!        + the entries that follow it without a hole ──► a new snapshot, and a log that begins there
//! ```
//!
//! If that provably reaches the end of the log, nothing is lost, and a start does it unasked.
//! Otherwise the operator sees the [`Loss`] first. Only a member without peers is changed: others
//! count on a member's votes and uncommitted entries, which a gap may hide. `docs/design/store.md` has the reasons.

mod error;
mod examine;
mod install;
mod loss;
mod tail;

pub use error::SalvageError;
pub use examine::Salvage;
pub(crate) use install::at_start;
pub use loss::{Loss, REVISION_BUMP};

#[cfg(test)]
mod salvage_test;
