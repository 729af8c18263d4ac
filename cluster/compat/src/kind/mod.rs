//! The commands of kind that scaffolds and test tools call, on named clusters.
//!
//! A cluster is kind's if its context is `kind-NAME`; these commands see and delete no other. As with kind,
//! results go to standard output, all else to standard error, and every failure has the exit code 1.

mod arguments;
mod command;
mod create;
mod logs;
mod transfer;

pub use self::arguments::Arguments;
pub use self::command::{VERSION, run};
