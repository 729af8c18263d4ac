//! The node's part in running pods, beside the runtime's: files, volumes, images, devices and probes.
//!
//! A kubelet takes its provider from its runtime, once. The `host` provider does all of that on this
//! machine. The `simulated` one goes with hollow pods and touches nothing, so that the pod logic above is
//! one path for both.

mod host;
mod interface;
mod refusal;
mod simulated;

pub use interface::{PodProvider, Profile, Provider, of};
pub use refusal::{Refusal, Retry, SandboxError};
