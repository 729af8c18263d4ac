//! Command line with the commands and flags of etcdctl and etcdutl.
//!
//! `ctl` lists all commands; `etcdctl` and `etcdutl` list theirs. Single arguments are validated here,
//! combinations by the commands, with etcd's messages.

pub mod auth;
pub mod check;
pub mod cluster;
pub mod concurrency;
mod flag_order;
mod global;
mod go_flags;
pub mod kv;
pub mod lease;
pub mod mirror;
pub mod offline;
mod program;
pub mod snapshot;
mod values;

pub use flag_order::reorder;
pub use global::{Format, Global};
pub use go_flags::parse_words;
pub use program::{Arguments, Command, ProgramName, parse, program};
pub use snapshot::Snapshot;
