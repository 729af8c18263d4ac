//! Row, strategy, validation and cells of Services.
//!
//! Cluster IPs and node ports are allocated by the apiserver's registry, which knows those in use.

mod addresses;
mod cells;
mod change;
mod defaults;
mod families;
mod ports;
mod status;
mod strategy;
mod traits;
mod validate;
mod warnings;

pub use families::settle_families;
pub(super) use strategy::row;
