//! The end of a node's pods when it stops.
//!
//! - With a [`Policy`], the kubelet holds a delay lock of systemd-logind, and fails its pods in the order of their
//!   priorities, as upstream does.
//! - [`Halt`] is for every stop of the node. It needs no settings, and the pods come back.

mod halt;
mod logind;
mod stages;
mod unattended;

pub use halt::{Halt, Remaining, Stage};
pub use stages::{Policy, run};
pub(crate) use unattended::StopRecord;
