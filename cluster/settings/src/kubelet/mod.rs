//! The settings of a kubelet.

pub mod common;
pub mod config_file;
#[cfg(feature = "node")]
pub mod options;
mod resources;
pub mod upstream;
