//! The settings of a kubelet.

pub mod common;
pub mod config_file;
pub mod options;
mod resources;
pub mod upstream;
