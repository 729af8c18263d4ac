//! VolumeAttachments for the CSI volumes that scheduled pods need. A driver's attacher carries them out.
//!
//! The controller starts with the first CSI volume.

mod controller;
mod objects;
mod plan;

pub use controller::run;
