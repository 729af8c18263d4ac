//! References to the Service of a webhook or an aggregated API.

use objects::fields::{number, text};
use serde_json::Value;

use super::Error;

const DEFAULT_PORT: u16 = 443;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServicePort {
    pub namespace: String,
    pub name: String,
    pub port: u16,
}

impl ServicePort {
    /// Reads a `ServiceReference`.
    pub fn from_reference(reference: &Value) -> Self {
        let port = u16::try_from(number(reference, "port")).ok().filter(|port| *port != 0);
        Self {
            namespace: text(reference, "namespace").to_owned(),
            name: text(reference, "name").to_owned(),
            port: port.unwrap_or(DEFAULT_PORT),
        }
    }

    /// The name in the certificates of its servers.
    pub fn server_name(&self) -> String {
        format!("{}.{}.svc", self.name, self.namespace)
    }
}

/// Finds the servers behind Services.
pub trait ServiceResolver: Sync {
    /// The `host:port` that takes one call of a webhook at `service`.
    fn webhook_authority(&self, service: &ServicePort) -> Result<String, Error>;
}
