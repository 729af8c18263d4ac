//! `coracle kubectl`: the host's kubectl, or else the official one, on the chosen cluster.

mod command;
mod download;

pub use self::command::{Arguments, run, run_by_name};
