//! Listeners: over TLS, and in the clear on loopback.

mod identity;
mod insecure;
mod proxies;
mod serve;

pub use identity::ClientCertificateExpiry;
pub use insecure::serve_insecure;
pub use serve::{serve_refusing, serve_within, unauthorized};
