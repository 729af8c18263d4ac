//! The provider of real pods, on this machine.

mod images;
mod node;
mod pod;
mod volumes;

pub use node::Host;
