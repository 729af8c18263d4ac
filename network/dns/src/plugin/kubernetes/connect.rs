//! Connections to the API: in process, by a kubeconfig, or by a pod's service account.

use std::collections::HashMap;
use std::path::Path;
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use client::https::Kubeconfig;
use http::header::{AUTHORIZATION, HeaderValue};
use kube::Client;

use super::Cluster;
use crate::files::{Files, Followed};
use crate::sync::lock;

const COMPONENT: &str = "coredns";
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// Interval at which the token is read again, as in client-go.
const TOKEN_INTERVAL: Duration = Duration::from_secs(60);

pub enum Clusters {
    /// The cluster of this process.
    Own(Arc<Cluster>),
    /// By the path of their kubeconfig, while a chain uses them.
    Remote(Mutex<HashMap<Option<String>, Weak<Cluster>>>),
}

impl Clusters {
    pub(super) fn get(&self, kubeconfig: Option<&str>) -> Result<Arc<Cluster>, String> {
        let mut known = match (self, kubeconfig) {
            (Self::Own(cluster), None) => return Ok(cluster.clone()),
            (Self::Own(_), Some(_)) => {
                return Err("leave out kubeconfig: this server is part of its cluster".to_owned());
            }
            (Self::Remote(known), _) => lock(known),
        };
        let slot = known.entry(kubeconfig.map(str::to_owned)).or_default();
        if let Some(cluster) = slot.upgrade() {
            return Ok(cluster);
        }
        let cluster = Arc::new(Cluster::watch(kubeconfig.map_or_else(in_pod, of_kubeconfig)?));
        *slot = Arc::downgrade(&cluster);
        Ok(cluster)
    }
}

fn of_kubeconfig(path: &str) -> Result<Client, String> {
    let client = Kubeconfig::read(Path::new(path)).and_then(|config| config.client(COMPONENT));
    client.map_err(|error| base::error::chain(&error))
}

fn in_pod() -> Result<Client, String> {
    let variable = |name| {
        std::env::var(name)
            .map_err(|_| format!("{name} is not set: outside of a pod, add `kubeconfig FILE`"))
    };
    let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
    let host = if host.contains(':') { format!("[{host}]") } else { host };
    let authority = Files::Host.read(&format!("{ACCOUNT}/ca.crt"))?;
    let tls = certs::client_config(&authority, None).map_err(|error| base::error::chain(&error))?;
    let anonymous =
        client::https::client(&format!("https://{host}:{port}"), tls.into(), None, COMPONENT)?;
    let token = Followed::open(
        &Files::Host,
        &format!("{ACCOUNT}/token"),
        TOKEN_INTERVAL,
        Box::new(bearer),
    )?;
    let service = tower::service_fn(move |mut request: http::Request<kube::client::Body>| {
        request.headers_mut().insert(AUTHORIZATION, (*token.current(Instant::now())).clone());
        let client = anonymous.clone();
        async move { client.send(request).await }
    });
    Ok(Client::new(service, "default"))
}

fn bearer(token: &str) -> Result<HeaderValue, String> {
    let mut header =
        HeaderValue::try_from(format!("Bearer {}", token.trim())).map_err(|_| "not a token")?;
    header.set_sensitive(true);
    Ok(header)
}
