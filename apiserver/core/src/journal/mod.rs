//! The journal of changes: author, time and former value of each, as ordinary keys of the store
//! ([design](../../../../docs/design/history.md#the-journal)).
//!
//! ```text
//! a write ── one transaction ──► the object, and fresh/TIME-N     one record
//!         └─ just before ──────► large/TIME-N-SIZE                a former value that would not fit beside it
//! the keeper ──────────────────► packs/LAST-FIRST-TIME-SIZE       up to 512 records, compressed
//!                                terms/LAST                       hashes of what they are about
//!                                reach/N                          the ledger of what is lost
//! ```
//!
//! The store has its keys in memory and its values on disk, so packs keep the journal's memory small. Every server
//! runs a keeper, and transactions decide between them.

mod accounts;
mod chain;
mod clients;
mod command;
mod deflate;
mod detach;
mod difference;
mod gaps;
mod keeper;
mod keys;
mod memory;
mod pack;
mod prefetch;
mod reach;
mod read;
mod record;
mod rewrite;
mod settings;
mod shortage;
mod sifted;
mod term;
mod thinning;
mod write;

pub use accounts::{CHARTS_USERS, is_controller};
pub use clients::ClientKind;
pub use difference::changes_base;
pub use gaps::Gap;
pub use keys::ROOT;
pub use memory::PlanMemory;
pub use reach::{Losses, Reach};
pub use read::{Search, Sight, View};
pub use record::{Action, Record};
pub use rewrite::Editor;
pub use settings::{FreeSpace, Settings};
pub use term::Term;
pub use write::{Form, Journal};

#[cfg(test)]
mod journal_test;
#[cfg(test)]
mod property_test;
