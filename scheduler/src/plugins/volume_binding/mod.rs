//! The VolumeBinding plug-in: a pod runs only where its volumes can be reached.
//!
//! For a claim that waits for its first consumer, the scheduler chooses: it reserves a volume or
//! names the node to the provisioner, and binds the pod once the controller has bound the claim.

mod capacity;
mod needs;
mod plugin;

pub use needs::Storage;
pub use plugin::VolumeBinding;
