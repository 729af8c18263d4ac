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
//!
//! Imports run downwards through these floors:
//!
//! | floor | modules |
//! |---|---|
//! | composition | `server`, `config`, `access`, `chain`, `listener` |
//! | handlers and background work | `rest`, `history`, `nonresource`, `connect`, `logs`, `aggregation`, `bootstrap`, `definitions` |
//! | their shared state | `call`, `state`, `watch`, `filter`, `authn`, `authz`, `audit`, `flow_control`, `encryption` |
//! | objects | `registry`, `journal`, `admission`, `kinds`, `discovery`, `api_service`, `table`, `cache` |
//! | types | `permission`, `negotiation`, `config_file`, `response`, `request`, `intercept` |
//!
//! Calls to other servers are the exception: a write calls webhooks (`admission::dynamic`, `outbound`), which need
//! the registry to convert objects and to resolve Services.

pub mod access;
pub mod admission;
mod aggregation;
mod api_service;
mod audit;
mod authn;
mod authz;
mod background;
mod bootstrap;
mod cache;
mod call;
mod chain;
mod clock;
mod compaction;
mod config;
mod config_file;
mod connect;
mod definitions;
pub mod discovery;
mod encryption;
mod filter;
mod flow_control;
mod health;
pub mod history;
pub mod intercept;
mod journal;
mod kinds;
mod kubelet;
mod listener;
mod logs;
mod metrics;
mod negotiation;
mod nonresource;
mod openapi;
mod outbound;
mod parts;
mod permission;
mod registry;
mod request;
mod resource_metrics;
mod response;
mod rest;
mod server;
mod state;
pub mod table;
mod tokens;
mod version;
mod watch;
mod webhook;
mod websocket;

pub use api_service::proxy_client;
pub use bootstrap::{BootstrapError, Peers};
pub use cache::ReflectorError;
pub use chain::RecordedPath;
pub use clock::{SharedSources, Sources, SystemSources};
pub use config::{CertificateEnds, Config, DEFAULT_NODE_PORTS};
pub use encryption::{KEY_REPORTS, REWRITE_DONE, REWRITE_KEY, ROSTER, is_encrypted};
pub use journal::{FreeSpace, ROOT as JOURNAL_ROOT, Settings as JournalSettings};
pub use kinds::service::{BadRanges, ServiceRanges};
pub use listener::serve_within;
pub use metrics::component_metrics;
pub use outbound::{Tunnels, set_dialer};
pub use parts::{Part, Parts};
pub use permission::Authorizer;
pub use request::{Attributes, ClientAddress, Path, ResourcePath};
pub use server::{ApiServer, Error};
pub use version::GIT_VERSION;
