//! Graceful node shutdown: the kubelet holds a delay lock of systemd-logind, and ends its pods in the
//! order of their priorities before it lets the host go down.

mod logind;
mod stages;

pub use stages::{Policy, run};
