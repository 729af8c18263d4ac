//! The API server's dealings with the outside: configuration files, webhooks, OIDC providers, and requests that it
//! relays to kubelets, pods and aggregated APIs.
//!
//! Nothing here knows the registry or the store. The code waits for a disk or the network, so it is optimized for
//! size, and its futures are boxed to keep them out of `apiserver-core`.

pub mod config_file;
pub mod oidc;
pub mod outbound;
pub mod webhook;
