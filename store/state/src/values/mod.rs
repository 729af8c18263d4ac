//! The home of large values: one file, of which every read is checked.
//!
//! ```text
//!  keep ──► pwrite ──► a handle, shared by history, watchers and the API server's caches
//!                        ├─ read: the cache, or pread and a checksum ─ mismatch ─► repair
//!                        └─ its last holder drops it: the extent is reused, or punched
//! ```
//!
//! The file has no structure of its own: sled records each value's [`Place`]. It is only a copy of what
//! the log and the snapshot hold, so it is synced for sled's sake alone, and a value that the disk refuses
//! stays on the heap.

mod cache;
mod damage;
mod extents;
mod file;
mod fingerprints;
mod home;
mod keeper;
mod reader;
mod slot;
mod sums;
mod upkeep;
mod wanted;

pub use damage::Copies;
pub use home::{DiskRoom, Usage, Values};
pub use keeper::Keeper;
pub use reader::Reader;
pub use slot::{Place, is_lost, place_of};
pub use sums::{Digest, append_to_checksum};
pub use wanted::{Source, Wanted, copies_of};
