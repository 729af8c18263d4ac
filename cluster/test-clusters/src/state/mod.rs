//! Saved states: their file, the start from one, and the reset of a running cluster to one.
//!
//! A reset never puts the store back in time: revisions would repeat, and informers would miss changes. It writes the
//! difference forward, so watchers see ordinary events.

mod command;
mod control;
mod difference;
mod file;
mod snapshot;

pub use self::command::{ResetArguments, SaveArguments};
pub use self::control::{Restartable, States};
pub use self::file::{FileError, Keys, State};
