//! The TLS configuration of connections to a backend.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use rustls::ClientConfig;

/// Equal if a connection of the one may serve the other.
#[derive(Clone)]
pub struct BackendTls {
    pub config: Arc<ClientConfig>,
    /// Covers all that `config` was made from: the trusted authorities and names, and the client certificate.
    pub checksum: [u8; 32],
}

impl PartialEq for BackendTls {
    fn eq(&self, other: &Self) -> bool {
        self.checksum == other.checksum
    }
}

impl Eq for BackendTls {}

impl Hash for BackendTls {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.checksum.hash(state);
    }
}
