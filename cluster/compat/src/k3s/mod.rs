//! The commands of the program `k3s`, for the scripts that call it.

mod command;
mod host;
mod reset;
mod words;

pub use self::command::{run, run_kubectl};
