//! `coracle backup`. A backup is a tar stream, gzipped into one file or cut into the chunks of a repository.
//!
//! ```text
//! backup.json      the manifest, first
//! store.db         a snapshot of the store
//! data/            files as they lie in a restored data directory; images and volumes come last
//! registry/        the built-in registry
//! nodes/NODE/      the volumes of another node, which only that node ever unpacks
//! ```
//!
//! Making, verifying and restoring all have this tree on disk, and run the one check of [`Unpacked`] on it.

mod command;
pub mod contents;
mod create;
mod destination;
mod images;
pub mod inputs;
pub mod manifest;
pub mod member;
mod moved_inputs;
mod note;
pub mod opened;
pub mod pull_records;
mod references;
pub mod registry;
mod series;
pub mod snapshot;
mod source;
pub mod trial;
mod unpacked;

pub use self::command::{Arguments, run};
pub use self::contents::Contents;
pub use self::moved_inputs::follow_move;
pub use self::source::Source;
pub use self::trial::Fault;
pub use self::unpacked::Unpacked;
