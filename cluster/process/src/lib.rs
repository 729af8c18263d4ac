//! The frame of a process that runs parts of a cluster, whichever parts those are.
//!
//! [`supervisor`] owns the parts, and [`host`] has the process's async runtime, signals and namespaces. `built_in` shows
//! the parts as pods, `endpoint` lets commands reach the process, and `stop` ends its pods. This crate starts no
//! component: `run` does that, with the crates that it composes.
//!
//! The modules without `cfg` also build for macOS, and must not use the others.

// The portable modules also serve the others. The default build finds the code that is really dead.
#![cfg_attr(not(feature = "node"), allow(dead_code))]

#[cfg(feature = "node")]
pub mod built_in;
pub mod control;
#[cfg(feature = "node")]
pub mod endpoint;
#[cfg(feature = "node")]
pub mod faults;
pub mod host;
#[cfg(feature = "node")]
pub mod inside;
#[cfg(feature = "node")]
pub mod leading;
pub mod logging;
#[cfg(feature = "node")]
pub mod stop;
pub mod supervisor;
