//! The settings of a control plane with its nodes.

mod hardened;
pub mod kept_ranges;
pub mod node_flags;
mod options;
mod parts;
pub mod preload;
pub mod registry;
pub mod service_ranges;
pub mod services;
mod workloads;

pub use self::options::{Host, Settings};
