//! The Gateways of the class `coracle` and their routes, as listeners for the [`edge`](crate::edge).
//!
//! ```text
//! caches ──► build ──► front: listeners, termination ──► placement ──► ports ──► serve
//!              │         ▲ attachment                        │
//!              └───────► rules: matches, filters, backends   └─► publish: service, addresses
//! ```
//!
//! All that `build` calls is pure. A reference into another namespace needs one of the `grants`, and a backend may
//! have one of the `policies` for TLS. A route behind one of other controllers' `guards` is closed.

mod addresses;
mod attachment;
mod automatic;
#[cfg(test)]
mod automatic_test;
pub mod backends;
pub mod build;
#[cfg(test)]
pub mod build_test;
pub mod caches;
mod classes;
pub mod clients;
mod conditions;
mod cors;
pub mod explain;
mod features;
pub mod filters;
pub mod front;
pub mod grants;
mod guards;
pub mod hosts;
mod listeners;
pub mod matches;
mod placement;
mod policies;
pub mod ports;
pub mod publish;
pub mod rules;
pub mod serve;
#[cfg(test)]
mod serve_test;
pub mod service;
mod termination;
pub mod views;

pub const GROUP: &str = "gateway.networking.k8s.io";
pub const CLASS: &str = "coracle";
pub const CONTROLLER: &str = "coracle.io/gateway";
