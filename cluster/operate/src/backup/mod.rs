//! `coracle backup`. A backup is a tar stream, gzipped into one file or cut into the chunks of a repository.
//!
//! ```text
//! backup.json      the manifest, first
//! store.db         a snapshot of the store
//! data/            files as they lie in a data directory; config/ has those that flags name
//! ```

mod archive;
mod command;
mod create;
pub mod manifest;
pub mod snapshot;
mod source;

pub use self::command::{Arguments, run};
pub use self::source::Source;
