//! Watch cache: the objects of every resource as the store's bytes with indexed metadata, and a
//! ring buffer of recent changes.
//!
//! Ownership: one task (the [`Reflector`]) follows the whole store with a single watch and is the
//! only writer of every [`ResourceCache`]. With one watch on everything instead of one per
//! resource, it learns of every revision without progress requests, so a consistent read is "wait
//! until the reflector has passed the store's revision".
//!
//! Ordering: a revision's changes are applied to all caches before the reflector announces it.
//! Within one cache the objects and the ring change together under its lock, so a snapshot with its
//! cursor neither misses nor repeats an event.
//!
//! Rejected: a decoded object per entry, as in upstream's watch cache. It takes five to seven times
//! the memory, and an encoding per read.

mod change;
pub mod encoding;
mod entry;
mod index;
mod label_bits;
mod pending;
mod reflector;
mod resource_cache;
mod ring;
pub mod table_row;
#[cfg(test)]
mod watch_test;
mod watchers;

pub use change::{Change, ChangeType, frame};
pub use entry::Entry;
pub use index::{Index, Indexed};
pub use label_bits::LabelBits;
pub use reflector::{Caches, Reflector, ReflectorError};
pub use resource_cache::{Objects, ResourceCache, Snapshot};
pub use ring::{Cursor, Lagged};
pub use watchers::{Interest, Subscription};
