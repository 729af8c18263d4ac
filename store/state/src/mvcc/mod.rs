//! Multi-version state with etcd's meaning of revisions, generations, tombstones and compaction.
//!
//! [`State`] is one immutable version of everything: persistent maps, so a clone is a handful of
//! reference counts. The single writer ([`Machine`]) changes its own copy and publishes it; readers
//! take whatever is published and are never blocked, nor do they block.
//!
//! ```text
//!  live:    key      -> latest KeyValue            reads at the latest revision touch only this
//!  dead:    key      -> revision of its tombstone  until compaction passes it
//!  history: revision -> its changes, in order      watch catch-up; reads at older revisions
//! ```
//!
//! A read at an older revision starts from a key's latest change and walks back through `history`:
//! each change knows the value it replaced and that value's revision. Nothing is indexed per key
//! and version, so a write costs two map insertions. Rejected: etcd's own structure (key -> list of
//! revisions, revision -> value), which needs two lookups for the common read and a scan of all
//! keys for compaction.
//!
//! Memory: the maps, the keys and the small values are on the heap, so their bound is the
//! compactor's: the live keys plus the changes between two compactions. Other values are in a
//! file ([`crate::values`]).

mod apply;
mod check;
mod compact;
mod compare;
mod counts;
mod hash;
mod machine;
mod range;
mod readable;
mod rebuild;
mod sort;
mod state;

pub use check::{check_delete, check_put, check_txn, is_read_only};
pub use counts::Counts;
pub use machine::{Applied, Decision, Identity, Machine};
pub use range::{read_only_txn, read_page, read_range};
pub use readable::{check_delete_values, check_put_values, check_txn_values};
pub use rebuild::Rebuild;
pub use state::{Changes, Side, State};

#[cfg(test)]
mod model_test;
