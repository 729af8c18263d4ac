//! The host and this process: addresses, signals, inherited settings and namespaces.

#[cfg(feature = "node")]
pub mod lock;
pub mod parent;
#[cfg(feature = "node")]
pub mod rootless;
pub mod runtime;
pub mod shell;
pub mod signals;
#[cfg(feature = "node")]
pub mod socket;
#[cfg(feature = "node")]
pub mod sudo_user;
#[cfg(feature = "node")]
pub mod watch;
