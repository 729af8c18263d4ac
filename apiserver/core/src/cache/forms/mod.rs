//! The forms that are derived from stored objects, each made once for all readers
//! ([design](../../../../../docs/design/apiserver.md#converted-forms)).
//!
//! ```text
//!  entry ── Derived ── Record ──► Segment ──► memory, within the share `encodings`
//!           by FormKey            sealed      └─ the oldest move to the scratch file
//! ```
//!
//! Nothing here is the only copy of anything. A form that finds no room, or fails its check, is made again.
//!
//! Locks: an entry's comes first, then the store's, then a segment's, then the file's. None is held while the file is
//! read or written, because the reflector drops records.

mod derived;
mod pinned;
mod scratch;
mod seal;
mod segment;
mod store;
#[cfg(test)]
mod store_test;

pub use derived::{Derived, FormKey, Shape, VersionId};
pub(super) use pinned::Pinned;
pub use store::FormStore;
