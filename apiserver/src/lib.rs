//! The Kubernetes API over a [`store_contract::Store`].
//!
//! ```text
//! TLS listener ─┐
//!               ├─► chain ─► routes ─► rest ─┬─► registry ──► store (one txn per write)
//! in process  ──┘                            └─► cache ◄──── store (one watch for everything)
//! ```
//!
//! [`ApiServer::router`] is the whole API as a tower service: the listener puts it behind TLS, the
//! cluster's own components call it without a socket, with their `objects::Identity` as a request
//! extension.
//!
//! The server is three crates, and imports run downwards:
//!
//! | crate | contents |
//! |---|---|
//! | `apiserver` | The start, background work, encryption keys, admission webhooks and policies, `routes`, and the requests of `handlers` |
//! | `apiserver-core` | The path of an ordinary get, list, watch or write; the only one that is optimized for speed |
//! | `apiserver-external` | Configuration files, OIDC providers, and clients of other servers |
//!
//! Other components use only this crate.

pub mod access;
pub mod admission;
mod aggregation;
mod authz;
mod background;
mod bootstrap;
mod config;
mod connect;
mod definitions;
pub mod discovery;
mod documents;
mod encryption;
mod handlers;
mod health;
pub mod history;
mod logs;
mod nonresource;
mod openapi;
mod resource_metrics;
mod routes;
mod server;
mod version;

pub use apiserver_core::api_service::proxy_client;
pub use apiserver_core::cache::ReflectorError;
pub use apiserver_core::chain::RecordedPath;
pub use apiserver_core::clock::{SharedSources, Sources, SystemSources};
pub use apiserver_core::encryption::{REWRITE_DONE, REWRITE_KEY, is_encrypted};
pub use apiserver_core::journal::{FreeSpace, ROOT as JOURNAL_ROOT, Settings as JournalSettings};
pub use apiserver_core::kinds::service::{BadRanges, ServiceRanges};
pub use apiserver_core::kubelet::{
    admit_kubelets, confine_kubelets, dial_kubelet_at, pin_kubelet_port,
};
pub use apiserver_core::listener::serve_within;
pub use apiserver_core::metrics::{CertificateEnds, component_metrics};
pub use apiserver_core::parts::{Part, Parts};
pub use apiserver_core::permission::Authorizer;
pub use apiserver_core::registry::ROSTER;
pub use apiserver_core::request::{Attributes, ClientAddress, Path, ResourcePath};
pub use apiserver_core::{intercept, table};
pub use apiserver_external::outbound::{Tunnels, set_dialer};
pub use bootstrap::{BootstrapError, Peers};
pub use config::{Config, DEFAULT_NODE_PORTS};
pub use encryption::KEY_REPORTS;
pub use server::{ApiServer, Error};
pub use version::GIT_VERSION;
