//! Kube client over https from a kubeconfig, for components outside the API server's process.
//!
//! `kubeconfig` reads the file, `service` manages connections. When the certificate files change,
//! new requests use new connections; requests on the former ones finish.

mod kubeconfig;
mod reconnect;
mod servers;
mod service;
mod webhook;

pub use kubeconfig::{Credentials, Kubeconfig, KubeconfigError};
pub use reconnect::reconnect;
pub use servers::SERVERS_HEADER;
pub use service::client;
pub use webhook::{Webhook, WebhookTls};
