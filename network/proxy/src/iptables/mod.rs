//! The mode `iptables`, with kube-proxy's chains. `rules` derives them, `tables` writes those that changed.

mod rules;
mod tables;

pub use tables::{Tables, is_installed, remove};
