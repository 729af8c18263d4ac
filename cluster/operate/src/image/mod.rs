//! The `coracle image` command: images in the store of a data directory's node, or in a CRI runtime.

mod archive;
mod command;
mod import;
mod list;
mod prune;
mod pull;

pub use self::command::{Arguments, run};
