//! Watch cache: the objects of every resource as the store's bytes with indexed metadata, and a
//! ring buffer of recent changes.
//!
//! Ownership: one task (the [`Reflector`]) follows the whole store with a single watch and is the
//! only writer of the objects in every served [`ResourceCache`]. With one watch on everything instead
//! of one per resource, it learns of every revision without progress requests, so a consistent read is
//! "wait until the reflector has passed the store's revision".
//!
//! Ordering: a revision's changes are applied to all caches before the reflector announces it.
//! Within one cache the objects and the ring change together under its lock, so a snapshot with its
//! cursor neither misses nor repeats an event.
//!
//! Memory: an entry holds the store's handle and a small index. The rings together, and the objects
//! that are served in another form than the stored one, stay within their shares of the budget
//! ([design](../../../../docs/design/apiserver.md#the-watch-cache)).
//!
//! Damage: each use of an entry reads its value, and can fail. A value that is lost before the reflector
//! has read it gets an entry without labels and fields, so that the object is never taken for missing.
//!
//! Rejected: a decoded object per entry, as in upstream's watch cache. It takes five to seven times
//! the memory, and an encoding per read.

mod allowance;
mod change;
mod contents;
mod damage;
pub mod encoding;
mod entry;
mod fields;
pub mod forms;
mod growth;
#[cfg(test)]
mod history_test;
mod index;
mod label_bits;
mod loading;
#[cfg(test)]
mod loading_test;
mod pending;
mod ranks;
mod reflector;
mod replay;
mod resident;
mod resource_cache;
mod retention;
mod ring;
mod routes;
#[cfg(test)]
mod search_test;
mod selector_index;
mod snapshot;
mod source;
pub mod table_row;
mod term;
mod texts;
#[cfg(test)]
mod watch_test;
mod watchers;

pub use change::{Change, ChangeType, FrameKind, frame, json_frame_into};
pub use contents::{Objects, changed_keys};
pub use damage::{DamagedObject, is_damage, read_value};
pub use entry::{Entry, Remake};
pub use index::{Index, Indexed};
pub use label_bits::LabelBits;
pub use loading::Loading;
pub use reflector::{Caches, Reflector, ReflectorError};
pub use replay::{PausedReplay, Position, Replay, Replayed};
pub use resource_cache::ResourceCache;
pub use ring::{Cursor, Lagged};
pub use snapshot::{Matches, Snapshot};
pub use source::{Clear, Decrypt, Source};
pub use term::{Attribute, Term};
pub use watchers::{Interest, Subscription};
