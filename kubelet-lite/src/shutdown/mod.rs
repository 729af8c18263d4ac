//! The end of a node's pods when its host goes down.
//!
//! - With a [`Policy`], the kubelet holds a delay lock of systemd-logind, and fails its pods in the order of their
//!   priorities, as upstream does.
//! - [`halt`] is for the process that systemd stops afterwards. It needs no settings, and the pods come back.

mod halt;
mod logind;
mod stages;

pub use halt::halt;
pub use stages::{Policy, run};
