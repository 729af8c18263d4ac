//! The Kubernetes API over a [`store_contract::Store`].
//!
//! ```text
//! TLS listener ─┐
//!               ├─► chain ─► rest ─┬─► registry ──► store (one txn per write)
//! in process  ──┘                  └─► cache ◄──── store (one watch for everything)
//! ```
//!
//! [`ApiServer::router`] is the whole API as a tower service: the listener puts it behind TLS, the
//! cluster's own components call it without a socket, with their `objects::Identity` as a request
//! extension.

pub mod access;
pub mod admission;
mod aggregation;
mod audit;
mod authn;
mod authz;
mod bootstrap;
mod cache;
mod chain;
mod clock;
mod compaction;
mod config;
mod connect;
mod definitions;
pub mod discovery;
mod encoding;
mod encryption;
mod flow_control;
mod health;
mod kinds;
mod listener;
mod logs;
mod metrics;
mod negotiation;
mod nonresource;
mod openapi;
mod outbound;
mod registry;
mod resource_metrics;
mod rest;
mod server;
mod state;
pub mod table;
mod table_form;
mod tokens;
mod version;
mod watch;
mod websocket;

pub use aggregation::proxy_client;
pub use bootstrap::{BootstrapError, Peers};
pub use cache::ReflectorError;
pub use chain::{Attributes, Authorizer, Path, ResourcePath};
pub use clock::{SharedSources, Sources, SystemSources};
pub use config::{CertificateEnds, Config, DEFAULT_NODE_PORTS};
pub use kinds::service::{BadRanges, ServiceRanges};
pub use listener::serve_within;
pub use metrics::component_metrics;
pub use outbound::set_dialer;
pub use server::{ApiServer, Error};
pub use version::GIT_VERSION;
