//! Authorities of client certificates on the secure port: from flags, or else as the API server
//! publishes them.

use std::path::PathBuf;

use anyhow::{Context, anyhow};
use apiserver::access::{Authentication, AuthorityFile, FrontProxy};
use client::light::ConfigMap;
use client::{Cache, cache};
use kube::{Api, Client};
use settings::api::access::FrontProxyOptions;
use tokio_util::sync::CancellationToken;

const PUBLISHED: &str = "extension-apiserver-authentication";

#[derive(Debug, clap::Args)]
pub struct Authorities {
    /// CA certificates that verify client certificates [default: those that the API server publishes]
    #[arg(long, value_name = "FILE")]
    client_ca_file: Option<PathBuf>,
    /// Take no CAs from the API server [default: false]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    authentication_skip_lookup: Option<bool>,
    #[command(flatten)]
    front_proxy: FrontProxyOptions,
}

impl Authorities {
    /// A cache of the published ConfigMap; empty for good if there is no lookup.
    pub fn published(&self, client: Option<Client>, cancel: CancellationToken) -> Cache<ConfigMap> {
        let Some(client) = client.filter(|_| self.authentication_skip_lookup != Some(true)) else {
            return Cache::default();
        };
        let named = cache::Config::fields(&format!("metadata.name={PUBLISHED}"));
        Cache::start(Api::namespaced(client, "kube-system"), named, cancel)
    }

    pub fn settings(&self, published: Option<&ConfigMap>) -> anyhow::Result<Authentication> {
        let entry = |key: &str| published?.data.get(key);
        let authority = |key: &str| {
            let parsed = entry(key).map(|pem| AuthorityFile::of_pem(pem)).transpose();
            parsed.map_err(|fault| anyhow!("{key} of ConfigMap {PUBLISHED}: {fault}"))
        };
        let list = |name: &str| {
            let text = entry(&format!("requestheader-{name}")).map_or("null", String::as_str);
            let list: Option<Vec<String>> = serde_json::from_str(text)
                .with_context(|| format!("requestheader-{name} of ConfigMap {PUBLISHED}"))?;
            anyhow::Ok(list.unwrap_or_default())
        };
        let clients = match self.client_ca_file.clone().map(certs::Authorities::All) {
            Some(file) => Some(AuthorityFile::open(&file).context("--client-ca-file")?),
            None => authority("client-ca-file")?,
        };
        let mut front_proxy = self.front_proxy.open()?.map(with_default_headers);
        if front_proxy.is_none()
            && let Some(authority) = authority("requestheader-client-ca-file")?
        {
            front_proxy = Some(FrontProxy {
                authority,
                allowed_names: list("allowed-names")?,
                username_headers: list("username-headers")?,
                uid_headers: list("uid-headers")?,
                group_headers: list("group-headers")?,
                extra_prefixes: list("extra-headers-prefix")?,
            });
        }
        Ok(Authentication {
            clients,
            front_proxy,
            accepts_proxies: true,
            ..Authentication::default()
        })
    }
}

/// Unlike the API server, upstream's components have defaults for these flags.
fn with_default_headers(mut proxy: FrontProxy) -> FrontProxy {
    for (names, default) in [
        (&mut proxy.username_headers, "x-remote-user"),
        (&mut proxy.group_headers, "x-remote-group"),
        (&mut proxy.extra_prefixes, "x-remote-extra-"),
    ] {
        if names.is_empty() {
            names.push(default.to_owned());
        }
    }
    proxy
}
