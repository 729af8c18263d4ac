//! The provider of hollow pods: no file, volume, image or device, and probes and hooks that succeed.
//!
//! It refuses what a kubelet would refuse, in the same words, and has the runtime play the pod's rules.

mod checks;
mod node;
mod notes;
mod pod;
mod script;

pub use node::Simulated;
