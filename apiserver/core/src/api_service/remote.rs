//! An aggregated API, and the connection to its server.

use std::collections::BTreeMap;
use std::sync::Arc;

use apiserver_external::outbound::{self, Destination, ServicePort, Tls, trusting_bundle};
use bytes::Bytes;
use certs::{
    ClientConfigFiles, LiveClient, PairFiles, Protocol, ServerTrust, Trust, client_config_trusting,
};
use objects::fields::{flag, has, number, text};
use resources::resource::apiregistration::GROUP;
use rustls::ClientConfig;
use rustls::client::Resumption;
use serde_json::Value;

/// By the name of the APIService, `v1beta1.metrics.k8s.io`.
pub type Remotes = BTreeMap<String, Arc<Remote>>;

#[derive(Clone)]
pub struct Remote {
    pub group: String,
    pub version: String,
    pub group_priority: i64,
    pub version_priority: i64,
    /// `None` while the API is not available.
    pub offer: Option<Offer>,
    pub service: ServicePort,
    trust: Result<Arc<ClientConfig>, String>,
    /// The front-proxy certificate.
    client: Option<LiveClient>,
}

/// The documents of an available API.
#[derive(Clone, PartialEq)]
pub struct Offer {
    /// Its `APIResourceList`.
    pub discovery: Value,
    /// URL of its OpenAPI v3 document, with the hash.
    pub openapi_v3: Option<String>,
    /// Its paths and definitions of OpenAPI v2, as JSON.
    pub openapi_v2: Option<Bytes>,
}

/// The front-proxy certificate, which follows its files. Only the certificate is taken from it: each
/// APIService says whom to trust.
pub fn proxy_client(pair: PairFiles) -> Result<LiveClient, certs::Error> {
    let purpose = "calls to aggregated APIs";
    Ok(ClientConfigFiles::open(purpose, Some(pair), Trust::Anyone, Protocol::default())?.into())
}

/// True if another server has the API. Services and APIServices lead to it, so their groups cannot move.
pub fn is_remote(api: &Value) -> bool {
    has(api, "spec.service") && !matches!(text(api, "spec.group"), "" | GROUP)
}

impl Remote {
    pub fn read(api: &Value, client: Option<LiveClient>) -> Self {
        let trust = if flag(api, "spec.insecureSkipTLSVerify") {
            client_config_trusting(ServerTrust::Anyone, None).map_err(|error| error.to_string())
        } else {
            trusting_bundle(text(api, "spec.caBundle"))
                .map_err(|error| format!("spec.caBundle: {error}"))
        };
        Self {
            group: text(api, "spec.group").to_owned(),
            version: text(api, "spec.version").to_owned(),
            group_priority: number(api, "spec.groupPriorityMinimum"),
            version_priority: number(api, "spec.versionPriority"),
            offer: None,
            service: ServicePort::from_reference(&api["spec"]["service"]),
            trust: trust.map(Arc::new),
            client,
        }
    }

    /// `apis/metrics.k8s.io/v1beta1`
    pub fn path(&self) -> String {
        format!("apis/{}/{}", self.group, self.version)
    }

    /// The server that [`Remote::service`] was resolved to, with the front-proxy certificate as it is now.
    pub fn destination(
        &self,
        resolved: Result<(String, u16), outbound::Error>,
    ) -> Result<Destination, Unavailable> {
        let (host, port) = resolved.map_err(|error| self.unresolved(&error))?;
        let mut config = Arc::unwrap_or_clone(self.trust.clone().map_err(Unavailable::failed)?);
        if let Some(client) = &self.client {
            config.client_auth_cert_resolver = client.current().client_auth_cert_resolver.clone();
        }
        // A resumed session would go on with a certificate that has been replaced.
        config.resumption = Resumption::disabled();
        let tls = Tls {
            config: Arc::new(config),
            server_name: self.service.server_name(),
            other_name: None,
        };
        Ok(Destination { host, port, tls: Some(tls), tunnels: Vec::new() })
    }

    fn unresolved(&self, error: &outbound::Error) -> Unavailable {
        let ServicePort { namespace, name, port } = &self.service;
        let service = format!("service/{name} in {namespace:?}");
        let (reason, message) = match error {
            outbound::Error::NoService(_) => {
                ("ServiceNotFound", format!("{service} is not present"))
            }
            outbound::Error::NoPort { .. } => {
                ("ServicePortError", format!("{service} is not listening on port {port}"))
            }
            outbound::Error::Simulated(_) | outbound::Error::Damaged(_) => {
                ("FailedDiscoveryCheck", error.to_string())
            }
            _ => (
                "MissingEndpoints",
                format!("endpointslices for {service} have no addresses for port {port}"),
            ),
        };
        Unavailable { reason, message }
    }
}

/// Reason and message of the condition `Available`, when it is false.
pub struct Unavailable {
    pub reason: &'static str,
    pub message: String,
}

impl Unavailable {
    pub fn failed(message: String) -> Self {
        Self { reason: "FailedDiscoveryCheck", message }
    }
}
