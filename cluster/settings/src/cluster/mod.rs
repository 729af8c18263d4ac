//! The settings of a control plane with its nodes.

#[cfg(feature = "node")]
pub mod acme;
#[cfg(feature = "node")]
pub mod gateway_definitions;
#[cfg(feature = "node")]
mod hardened;
#[cfg(feature = "node")]
pub mod intake;
#[cfg(feature = "node")]
pub mod isolation;
pub mod kept_ranges;
#[cfg(feature = "node")]
pub mod node_flags;
pub mod node_marks;
#[cfg(feature = "node")]
mod options;
mod parts;
#[cfg(feature = "node")]
pub mod preload;
#[cfg(feature = "node")]
pub mod reach;
#[cfg(feature = "node")]
pub mod registry;
#[cfg(feature = "node")]
pub mod service_ranges;
#[cfg(feature = "node")]
pub mod services;
#[cfg(feature = "node")]
mod store_timers;
#[cfg(feature = "node")]
pub mod volume_disks;

#[cfg(feature = "node")]
pub use self::options::{Host, Settings};
pub use self::parts::PartOptions;
