//! An external etcd as the store: kube-apiserver's flags for it, and the connection.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use certs::{Authorities, ClientConfigFiles, Protocol, Trust};
use store::remote::ConnectError;
use store::{ClientTls, Prefixed, Remote, Store};

use crate::declaration::Declared;
use crate::kinds::{Input, owned};

/// Prefix under which the API server keeps its keys.
const REGISTRY: &str = "/registry";

/// Time for etcd to come up, upstream's timeout for the first use of its storage.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode, topic = Store)]
pub struct EtcdOptions {
    /// URLs of an etcd cluster to use as the store, separated by commas
    #[arg(long, value_name = "URLS", value_delimiter = ',', value_parser = endpoint)]
    #[setting(common(ApiServer))]
    pub etcd_servers: Vec<String>,
    /// CA certificates that verify the etcd servers [default: the system's]
    #[arg(long, value_name = "FILE", requires = "etcd_servers")]
    pub etcd_cafile: Option<Input>,
    /// Client certificate for etcd
    #[arg(long, value_name = "FILE", requires_all = ["etcd_servers", "etcd_keyfile"])]
    pub etcd_certfile: Option<Input>,
    /// Key of --etcd-certfile
    #[arg(long, value_name = "FILE", requires = "etcd_certfile")]
    pub etcd_keyfile: Option<Input>,
    /// Prefix of the cluster's keys in etcd; another one keeps clusters in one etcd apart
    #[arg(long, value_name = "PATH", default_value = REGISTRY, value_parser = prefix)]
    pub etcd_prefix: String,
}

impl EtcdOptions {
    /// True if there is an external etcd.
    pub fn is_external(&self) -> bool {
        !self.etcd_servers.is_empty()
    }

    /// Connects to the first server that answers; waits for one while etcd starts.
    pub async fn connect(&self) -> anyhow::Result<Arc<dyn Store>> {
        let remote = self.reach().await.context("cannot use the etcd of --etcd-servers")?;
        Ok(match self.etcd_prefix.as_str() {
            REGISTRY => remote,
            stored => Arc::new(Prefixed::new(remote, REGISTRY, stored)),
        })
    }

    /// As `connect`, without the prefix.
    pub async fn reach(&self) -> anyhow::Result<Arc<Remote>> {
        let (tls, begun) = (self.tls()?, Instant::now());
        let mut is_first = true;
        loop {
            let error = match Remote::connect_to_any(&self.etcd_servers, tls.clone()).await {
                Ok(remote) => return Ok(remote),
                Err(error) => error,
            };
            let can_change =
                matches!(error, ConnectError::Unreachable { .. } | ConnectError::Refused { .. });
            if !can_change || begun.elapsed() > START_TIMEOUT {
                return Err(error.into());
            }
            if std::mem::take(&mut is_first) {
                let error = anyhow::Error::from(error);
                tracing::warn!("waiting up to {START_TIMEOUT:?} for etcd: {error:#}");
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Certificates are read again for each connection.
    pub(crate) fn tls(&self) -> Result<Option<ClientTls>, certs::Error> {
        if !self.etcd_servers.iter().any(|url| url.starts_with("https:")) {
            return Ok(None);
        }
        let trust = match &self.etcd_cafile {
            Some(path) => Trust::Authorities(Authorities::All(path.to_path_buf())),
            None => Trust::System,
        };
        let pair = crate::tls::pair(&owned(&self.etcd_certfile), &owned(&self.etcd_keyfile));
        let files = ClientConfigFiles::open("calls to etcd", pair, trust, Protocol::default())?;
        Ok(Some(files.into()))
    }
}

pub fn endpoint(text: &str) -> Result<String, String> {
    let expected = || "a URL such as https://10.0.0.1:2379 is expected".to_owned();
    let url: axum::http::Uri = text.parse().map_err(|_| expected())?;
    match (url.scheme_str(), url.host(), url.path()) {
        (Some("http" | "https"), Some(_), "" | "/") => Ok(text.trim_end_matches('/').to_owned()),
        _ => Err(expected()),
    }
}

/// As upstream, with one slash before it and none after it.
fn prefix(text: &str) -> Result<String, String> {
    match text.trim_matches('/') {
        "" => Err("a path such as /registry is expected".to_owned()),
        path => Ok(format!("/{path}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(arguments: &[&str]) -> Result<EtcdOptions, String> {
        crate::flags::parse(arguments)
    }

    #[test]
    fn flags_are_upstreams() {
        let etcd = parse(&["--etcd-servers=http://a:1/,https://[::1]:2", "--etcd-prefix=two/"]);
        let etcd = etcd.expect("accepted");
        assert_eq!(etcd.etcd_servers, ["http://a:1", "https://[::1]:2"]);
        assert_eq!(etcd.etcd_prefix, "/two");
        assert_eq!(parse(&[]).expect("accepted").etcd_prefix, REGISTRY);
        for (arguments, part) in [
            (&["--etcd-servers=a:1"][..], "https://10.0.0.1:2379"),
            (&["--etcd-servers=http://a:1/v3"], "https://10.0.0.1:2379"),
            (&["--etcd-cafile=a"], "--etcd-servers"),
            (&["--etcd-servers=http://a", "--etcd-certfile=a"], "--etcd-keyfile"),
            (&["--etcd-prefix=/"], "/registry"),
        ] {
            let refusal = parse(arguments).expect_err("refused");
            assert!(refusal.contains(part), "{arguments:?}: {refusal}");
        }
    }

    #[tokio::test]
    async fn missing_certificates_are_named_at_once() {
        let etcd = parse(&["--etcd-servers=https://127.0.0.1:1", "--etcd-cafile=/none/ca.crt"]);
        let error = etcd.expect("accepted").connect().await.err().expect("there is no such file");
        assert!(format!("{error:#}").contains("/none/ca.crt"), "{error:#}");
    }
}
