//! The reverse proxy of Ingresses and Gateways, and the controller that feeds it.
//!
//! ```text
//! inputs ──► build ──► table ◄── doors ◄── clients
//! caches       │         └─────► forward, relay ──► transport ──► endpoints
//!              └─► writes: statuses, and the Services of Gateways
//! ```
//!
//! `run` builds one `table` of all routes whenever an object changes, and replaces the former one. Connections
//! belong to no table, so none is dropped. A change of endpoints only updates its `backend`. `explain` asks the
//! same table. The crate [`proxy_http`] reads URLs, streams bodies and has the transport.

pub(crate) mod backend;
pub(crate) mod budget;
pub(crate) mod build;
mod config;
pub(crate) mod destination;
mod doors;
pub(crate) mod explain;
pub(crate) mod expression;
pub(crate) mod external;
pub(crate) mod forward;
#[cfg(test)]
pub(crate) mod forward_test;
pub(crate) mod hashing;
pub(crate) mod inputs;
mod intake;
#[cfg(test)]
mod intake_test;
pub(crate) mod keys;
mod memo;
#[cfg(test)]
mod memory_test;
pub(crate) mod named;
pub mod observe;
mod passage;
mod relay;
mod run;
pub(crate) mod table;
pub(crate) mod visit;
pub(crate) mod writes;

pub use config::{Config, HTTP, HTTPS, NodePort};
pub use explain::{Explanation, Way, explain};
pub use intake::Intake;
pub use proxy_http::front::{Trust, parse_client_header, parse_range};
pub use run::run;
pub use visit::Origins;

pub use crate::gateway::GROUP as GATEWAY_GROUP;
pub use crate::gateway::service::withdraw as withdraw_from_gateways;
