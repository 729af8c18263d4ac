//! The way from a token or a file to a server and its authority.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use certs::ServerTrust;
use certs::kubeconfig::decode_pem;
use certs::x509::Certificate;
use client::https::{Credentials, Kubeconfig};
use objects::decode::{Format, decode};
use objects::fields::{items, text};
use serde_json::Value;
use servers::pin_of;

use super::cluster::Cluster;
use super::config::{Configuration, server_url, texts};

const CLUSTER_INFO: &str = "/api/v1/namespaces/kube-public/configmaps/cluster-info";
/// Time for the cluster to sign with a new token.
const SIGNATURE_TIMEOUT: Duration = Duration::from_secs(60);
const SIGNATURE_PAUSE: Duration = Duration::from_secs(1);

pub struct Discovered {
    pub server: String,
    /// PEM.
    pub authorities: String,
    /// The token of the TLS bootstrap.
    pub token: String,
}

impl Discovered {
    /// Reads the only cluster of a kubeconfig without contexts.
    fn parse(kubeconfig: &str) -> anyhow::Result<Self> {
        let file = decode(Format::Yaml, kubeconfig.as_bytes())?.object;
        let [entry] = items(&file, "clusters") else {
            bail!("a kubeconfig with one cluster is expected")
        };
        let field = "certificate-authority-data";
        let authorities =
            decode_pem(field, text(&entry["cluster"], field)).map_err(anyhow::Error::msg)?;
        Ok(Self {
            server: text(entry, "cluster.server").to_owned(),
            authorities,
            token: String::new(),
        })
    }

    fn hashes(&self) -> anyhow::Result<Vec<(String, Certificate)>> {
        let all = Certificate::all_from_pem(&self.authorities)?.into_iter();
        Ok(all.map(|authority| (format!("sha256:{}", pin_of(&authority)), authority)).collect())
    }
}

pub fn discover(config: &Configuration) -> anyhow::Result<Discovered> {
    let settings = &config.node["discovery"];
    let mut found = match text(settings, "file.kubeConfigPath") {
        "" => by_token(&settings["bootstrapToken"], config.timeout("discovery"))?,
        file => by_file(Path::new(file)).with_context(|| file.to_owned())?,
    };
    match text(settings, "tlsBootstrapToken") {
        "" => ensure!(
            !found.token.is_empty(),
            "the discovery file has no token: add --tls-bootstrap-token"
        ),
        token => token.clone_into(&mut found.token),
    }
    Ok(found)
}

fn by_file(path: &Path) -> anyhow::Result<Discovered> {
    let Ok(file) = Kubeconfig::read(path) else {
        return Discovered::parse(&base::textfile::read(path)?);
    };
    let token = if let Credentials::Token(token) = &file.credentials {
        token.clone()
    } else {
        String::new()
    };
    Ok(Discovered { authorities: file.authority_pem()?, server: file.server, token })
}

/// The token is not sent: the server is not trusted yet.
fn by_token(settings: &Value, timeout: Duration) -> anyhow::Result<Discovered> {
    let server = server_url(text(settings, "apiServerEndpoint")).context("HOST:PORT is needed")?;
    let (token, pins) = (text(settings, "token"), texts(settings, "caCertHashes"));
    let read = |trust| {
        signed_info(
            &Cluster::at(&server, trust, None, timeout)?,
            token,
            timeout.min(SIGNATURE_TIMEOUT),
        )
    };
    let unverified = read(ServerTrust::Anyone)?;
    if pins.is_empty() {
        return Ok(unverified);
    }
    let mut pinned = unverified.hashes()?;
    pinned.retain(|(hash, _)| pins.iter().any(|pin| pin.eq_ignore_ascii_case(hash)));
    ensure!(!pinned.is_empty(), "the CA of {server} does not match --discovery-token-ca-cert-hash");
    // Whoever knows the token can sign a bundle that has the right authority beside their own.
    let pem: String = pinned.iter().map(|(_, authority)| authority.to_pem()).collect();
    read(ServerTrust::Pem(&pem))
}

fn signed_info(cluster: &Cluster, token: &str, timeout: Duration) -> anyhow::Result<Discovered> {
    let (started, (id, secret)) = (Instant::now(), token.split_once('.').unwrap_or_default());
    loop {
        let data = read_info(cluster)?;
        let kubeconfig = text(&data, "kubeconfig");
        let (key, expected) = controller_manager::sign_cluster_info(kubeconfig, id, secret);
        if let Some(signature) = data[key].as_str() {
            let fits = verify_slices_are_equal(signature.as_bytes(), expected.as_bytes()).is_ok();
            ensure!(fits, "the cluster has another token with the id {id}; check --token");
            return Ok(Discovered { token: token.to_owned(), ..Discovered::parse(kubeconfig)? });
        }
        ensure!(
            started.elapsed() < timeout,
            "the token {id} is unknown or has expired; `token create --print-join-command` creates a new one"
        );
        eprintln!("waiting for the cluster's signature with the token {id}");
        std::thread::sleep(
            started.elapsed().max(SIGNATURE_PAUSE).min(timeout.saturating_sub(started.elapsed())),
        );
    }
}

fn read_info(cluster: &Cluster) -> anyhow::Result<Value> {
    let hint = "cannot read cluster-info, which `init phase bootstrap-token` on a server publishes";
    let info = cluster.get(CLUSTER_INFO);
    let hint = match info.as_ref().err().and_then(super::cluster::code) {
        Some(401) => {
            "the API admits no anonymous requests; join with `coracle agent`, or with --discovery-file"
        }
        _ => hint,
    };
    Ok(info.context(hint)?["data"].clone())
}

/// The command with which a worker joins, or with a certificate key a server.
pub fn join_command(
    admin: &Kubeconfig,
    token: &str,
    certificate_key: Option<&str>,
) -> anyhow::Result<String> {
    let info =
        Discovered::parse(text(&read_info(&Cluster::of(admin, Duration::ZERO)?)?, "kubeconfig"))?;
    let is_kubeadm =
        std::env::args_os().next().is_some_and(|name| Path::new(&name).ends_with("kubeadm"));
    let program = if is_kubeadm { "kubeadm" } else { "coracle" };
    let mut command =
        format!("{program} join {} --token {token}", info.server.trim_start_matches("https://"));
    command.extend(
        info.hashes()?.iter().map(|(hash, _)| format!(" --discovery-token-ca-cert-hash {hash}")),
    );
    command.extend(certificate_key.map(|key| format!(" --control-plane --certificate-key {key}")));
    Ok(command)
}
