//! Selection of endpoints and certificates: from flags and environment, else from the running cluster
//! of this host.

use super::address::Address;
use super::dial::Dialer;
use super::session::Limits;
use super::tls::Tls;
use super::{Login, Session};
use crate::Usage;
use crate::arguments::Global;
use crate::discover::Finder;

/// etcd's default endpoint.
pub const DEFAULT_ENDPOINT: &str = "127.0.0.1:2379";

/// Default limit of a request in bytes: that of etcd's client.
const SEND_BYTES: usize = 2 * 1024 * 1024;
/// Default limit of an answer in bytes: a range can cover the whole store.
const RECEIVE_BYTES: usize = i32::MAX as usize;

/// Endpoints with TLS settings and credentials.
#[derive(Clone)]
pub struct Target {
    /// The endpoints as given.
    pub endpoints: Vec<String>,
    addresses: Vec<Address>,
    dialer: Dialer,
    tls: Tls,
    login: Login,
    limits: Limits,
    debug: bool,
}

impl Target {
    /// Builds the target from flags, environment and the running cluster.
    pub fn resolve(global: &Global, finder: &Finder<'_>) -> anyhow::Result<Self> {
        if global.discovery_srv.is_some() || global.discovery_srv_name.is_some() {
            return Err(Usage(
                "--discovery-srv is not supported: name the members with --endpoints".to_owned(),
            )
            .into());
        }
        for (flag, path) in
            [("--cacert", &global.cacert), ("--cert", &global.cert), ("--key", &global.key)]
        {
            if path.as_ref().is_some_and(|path| path.as_os_str().is_empty()) {
                return Err(Usage(format!("empty string is passed to {flag} option")).into());
            }
        }
        let named_tls = global.cacert.is_some() || global.cert.is_some() || global.key.is_some();
        let insecure = global.insecure_skip_tls_verify || !global.insecure_transport;
        let wants_certificates =
            !named_tls && !insecure && global.endpoints.iter().any(|name| wants_tls(name));
        let has_cluster_flag = global.cluster_name.is_some() || global.cluster_dir.is_some();
        // `--endpoints` wins over the variables that name a cluster, unless it is that cluster's own.
        let may_be_named = has_cluster_flag || global.endpoints.is_empty();
        let named =
            if may_be_named { finder.named(global)? } else { finder.owner_of_endpoints(global) };
        let is_named = named.is_some();
        let found = match named {
            None if global.endpoints.is_empty() => finder.unnamed(global)?,
            None if wants_certificates => finder.for_certificates(global)?,
            named => named,
        };
        let endpoints = match (&found, global.endpoints.is_empty()) {
            (_, false) => global.endpoints.iter().map(|name| name.trim().to_owned()).collect(),
            (Some(found), true) => vec![found.endpoint.clone()],
            (None, true) => vec![DEFAULT_ENDPOINT.to_owned()],
        };
        let tls = match (&found, named_tls) {
            (Some(found), false) => {
                let file = |name: &str| Some(found.pki.join("etcd").join(name));
                Tls {
                    authority: file("ca.crt"),
                    certificate: file("healthcheck-client.crt"),
                    key: file("healthcheck-client.key"),
                    skip_verification: global.insecure_skip_tls_verify,
                }
            }
            _ => Tls {
                authority: global.cacert.clone(),
                certificate: global.cert.clone(),
                key: global.key.clone(),
                skip_verification: global.insecure_skip_tls_verify,
            },
        };
        let login = Login::from_flags(
            global.user.as_deref(),
            global.password.as_deref(),
            global.auth_jwt_token.as_deref(),
            "Password: ",
        )?;
        let limit = |given: usize, default| if given == 0 { default } else { given };
        let limits = Limits {
            send: limit(global.max_request_bytes, SEND_BYTES),
            receive: limit(global.max_recv_bytes, RECEIVE_BYTES),
        };
        let dialer = Dialer {
            tls: None,
            tls_by_default: named_tls || insecure || is_named,
            // As in clientv3, 0 turns these off.
            dial_timeout: Some(global.dial_timeout).filter(|timeout| !timeout.is_zero()),
            keepalive_time: Some(global.keepalive_time).filter(|time| !time.is_zero()),
            keepalive_timeout: global.keepalive_timeout,
        };
        let target = Self {
            endpoints: Vec::new(),
            addresses: Vec::new(),
            dialer,
            tls,
            login,
            limits,
            debug: global.debug,
        };
        target.with_endpoints(endpoints)
    }

    /// The same certificates and user with other endpoints.
    pub fn with_endpoints(&self, endpoints: Vec<String>) -> anyhow::Result<Self> {
        let addresses = endpoints
            .iter()
            .map(|endpoint| Address::parse(endpoint))
            .collect::<Result<Vec<_>, _>>()?;
        let mut dialer = self.dialer.clone();
        if dialer.tls.is_none() && addresses.iter().any(|address| dialer.wants_tls(address)) {
            dialer.tls = Some(self.tls.client()?);
        }
        Ok(Self { endpoints, addresses, dialer, ..self.clone() })
    }

    /// The target of another cluster, with its own certificates and user.
    pub fn for_other_cluster(
        &self,
        endpoint: &str,
        tls: Tls,
        with_tls: bool,
        login: Login,
    ) -> anyhow::Result<Self> {
        let dialer = Dialer { tls: None, tls_by_default: with_tls, ..self.dialer.clone() };
        let other = Self { dialer, tls, login, ..self.clone() };
        other.with_endpoints(vec![endpoint.to_owned()])
    }

    /// Connects to the first endpoint that answers.
    pub async fn any(&self) -> anyhow::Result<Session> {
        let Self { addresses, dialer, login, limits, debug, .. } = self.clone();
        Session::new(addresses, dialer, login, limits, debug).ready().await
    }

    /// Connects to this endpoint only.
    pub async fn only(&self, endpoint: &str) -> anyhow::Result<Session> {
        self.with_endpoints(vec![endpoint.to_owned()])?.any().await
    }

    /// Reads over HTTP/1.1, as `/metrics`, from the first endpoint.
    pub async fn http_get(&self, path: &str) -> anyhow::Result<String> {
        let address = self.addresses.first().ok_or_else(|| anyhow::anyhow!("no endpoint"))?;
        self.dialer.http_get(address, path).await
    }
}

fn wants_tls(endpoint: &str) -> bool {
    let endpoint = endpoint.trim();
    endpoint.starts_with("https://") || endpoint.starts_with("unixs://")
}
