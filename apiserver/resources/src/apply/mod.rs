//! Server-side apply and `managedFields`, as pure functions.
//!
//! Every object notes who owns which of its fields. An update takes what it changes from its owners
//! ([`update`]); an apply merges a configuration, and is refused where others own what it would
//! change ([`apply`]). What a field is depends on the [`Shape`] of the value that has it: some lists
//! are owned item by item, others as a whole.
//!
//! ```text
//! managedFields ─ read ─► entries: manager, version, Set of fields
//!                            │  compare(old, new) by Shape ─► written, removed
//! managedFields ◄─ write ────┘
//! ```
//!
//! `managedFields` are texts here. Objects come without them, so that a write builds no tree of
//! values for what is as large as the object itself.

mod ancient;
mod builtin;
mod change;
mod check;
mod compare;
mod configuration;
mod conflict;
mod element;
mod entry;
mod field_set;
mod fields_v1;
mod item;
mod last_applied;
mod merge;
mod mutation;
mod prune;
mod scale;
mod sent;
mod set;
mod shape;
mod update;
mod writer;

#[cfg(test)]
mod tests;

pub use builtin::builtin_shape;
pub use configuration::{Applied, ApplyError, Live, apply};
pub use conflict::Conflicts;
pub use entry::{MalformedEntries, keep_times};
pub use mutation::{MutationError, mutate};
pub use scale::{from_scale, to_scale};
pub use sent::sent_or_stored;
pub use shape::{Content, Identity, Keys, Scalar, Shape};
pub use update::{UpdateError, create, update};
pub use writer::{Part, Versions, Writer};

/// Depth from which values are owned as a whole. `fieldsV1` nest as deep as the object and stand four
/// levels deep in it, and JSON readers stop at 128.
const MAX_DEPTH: usize = 100;
