//! Upstream's hashes in the names of ReplicaSets and ControllerRevisions.

mod dump;
mod fnv;

pub use fnv::{of_revision, of_template};
