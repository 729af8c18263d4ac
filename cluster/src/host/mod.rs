//! The host and this process: addresses, signals, inherited settings and namespaces.

pub mod address;
pub mod rootless;
pub mod runtime;
pub mod shell;
pub mod signals;
pub mod sudo_user;
pub mod watch;
