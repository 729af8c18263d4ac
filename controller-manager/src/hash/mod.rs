//! Upstream's hashes in the names of ReplicaSets and ControllerRevisions.

mod fnv;

pub use fnv::of_revision;
