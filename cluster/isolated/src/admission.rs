//! The steps at the API by which a node in namespaces enters its cluster.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;
use certs::node::{HOST_KEY, fingerprint};
use certs::x509::{Certificate, KeyAlgorithm, PrivateKey};
use certs::{Credentials, Kubeconfig};
use client::light::Node;
use jiff::Timestamp;
use kubelet_lite::rest::{self, PatchKind};
use kubelet_lite::runtime::host::untrusted;
use local::data_dir::Entry;
use objects::fields::text;
use run_admin::bootstrap_token::{self, DEFAULT_GROUP, Token};
use run_admin::node_objects::node_is_ready;
use serde_json::{Value, json};

use super::plan::JoinCredentials;

/// Time for a node to become ready, and the lifetime of its token. After it a first start fails, and a later one prints
/// a note.
pub const TIMEOUT: Duration = Duration::from_secs(150);
/// The Service may have been deleted for good.
const DNS_TIMEOUT: Duration = Duration::from_secs(20);
/// The controller that publishes the CA may be switched off. After this time the worker is invited anyway.
const AUTHORITY_TIMEOUT: Duration = Duration::from_secs(20);
/// The largest size of a file with a certificate, its chain and its key.
const MAX_CERTIFICATE_BYTES: u64 = 64 << 10;

/// The author of the machine's own writes, which the history folds away as those of a component.
const USER: &str = "system:coracle:machine";

pub struct Admission {
    kubeconfig: client::https::Kubeconfig,
    /// Has all rights, and writes as [`USER`].
    pub admin: kube::Client,
    /// The administrator, for the writes that a person has asked for.
    pub person: kube::Client,
}

impl Admission {
    /// Reads the administrator's kubeconfig anew, which the first node renews.
    pub fn open(data_dir: &Path) -> anyhow::Result<Self> {
        let kubeconfig = client::https::Kubeconfig::read(&Entry::Kubeconfig.at(data_dir))?;
        let person = kubeconfig.client("coracle")?;
        let admin = client::impersonating(person.clone(), USER, "system:masters");
        Ok(Self { kubeconfig, admin, person })
    }

    /// A worker asks for the cluster's DNS once, at its start.
    pub async fn await_dns(&self) {
        const PATH: &str = "/api/v1/namespaces/kube-system/services/kube-dns";
        let is_there = async || rest::get::<Value>(&self.admin, PATH).await.is_ok();
        if tokio::time::timeout(DNS_TIMEOUT, until(is_there)).await.is_err() {
            tracing::warn!(
                "there is no Service kube-dns, so the workers' pods use the machine's name servers"
            );
        }
    }

    /// A worker takes its CA from the ConfigMap. After a rotation in a stopped cluster, that has the retired one for a
    /// moment, with which the worker could not connect again to learn better.
    async fn await_published_authority(&self) -> anyhow::Result<()> {
        const PATH: &str = "/api/v1/namespaces/kube-system/configmaps/kube-root-ca.crt";
        let newest = Certificate::all_from_pem(&self.kubeconfig.authority_pem()?)?.pop();
        let newest = newest.context("the administrator's kubeconfig has no CA")?;
        let is_stale = |map: Value| {
            let pem = map["data"]["ca.crt"].as_str().unwrap_or_default();
            Certificate::all_from_pem(pem).is_ok_and(|published| !published.contains(&newest))
        };
        let begun = Instant::now();
        while begun.elapsed() < AUTHORITY_TIMEOUT {
            let found = rest::optional::<Value>(&self.admin, PATH).await;
            if !found.ok().flatten().is_some_and(is_stale) {
                break;
            }
            base::stall::pause(begun).await;
        }
        Ok(())
    }

    /// Binds the name of a worker without keys to a new host key, and lets it join at `server`. The key decides,
    /// whatever a restored Node or an earlier worker of that name has left. `spec` is for a new Node.
    pub async fn invite(
        &self,
        name: &str,
        spec: Value,
        server: &str,
    ) -> anyhow::Result<JoinCredentials> {
        self.await_published_authority().await?;
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256)?;
        let metadata =
            json!({"name": name, "annotations": {HOST_KEY: fingerprint(key.public_key_der())}});
        match self.patch(name, &json!({"metadata": metadata})).await {
            Err(error) if rest::is_not_found(&error) => {
                let node =
                    json!({"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": spec});
                rest::create::<Value>(&self.admin, "/api/v1/nodes", &node).await.map(drop)
            }
            patched => patched,
        }
        .context("cannot write its Node")?;
        let (token, end) = (Token::random(), bootstrap_token::expiration(TIMEOUT)?);
        let description = format!("for the node {name}");
        let secret =
            token.to_secret(end.as_deref(), &[DEFAULT_GROUP.to_owned()], Some(&description));
        bootstrap_token::create(&self.admin, &secret).await.context("cannot create its token")?;
        let kubeconfig = Kubeconfig {
            cluster: "coracle",
            user: "bootstrap",
            context: "bootstrap",
            server,
            authorities: &self.kubeconfig.authority_pem()?,
            credentials: Credentials::Token(&token.reveal()),
        };
        Ok(JoinCredentials::Invitation { kubeconfig: kubeconfig.render(), host_key: key.to_pem()? })
    }

    /// With the administrator's rights, because a kubelet may not give itself a role.
    pub async fn label(&self, name: &str, labels: &BTreeMap<String, String>) {
        let change = json!({"metadata": {"labels": labels}});
        until(async || self.patch(name, &change).await.is_ok()).await;
    }

    pub async fn await_ready(&self, name: &str) {
        let nodes = kube::Api::<Node>::all(self.admin.clone());
        until(async || nodes.get(name).await.is_ok_and(|node| node_is_ready(&node))).await;
    }

    /// Waits for a sign of a kubelet that has started after `since`. Its Node may still be ready from an earlier run.
    pub async fn await_heartbeat(&self, name: &str, since: Timestamp) {
        let path = format!("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{name}");
        let is_new = |lease: Value| {
            text(&lease, "spec.renewTime").parse().is_ok_and(|at: Timestamp| at >= since)
        };
        until(async || {
            rest::optional(&self.admin, &path).await.is_ok_and(|found| found.is_some_and(is_new))
        })
        .await;
    }

    async fn patch(&self, name: &str, change: &Value) -> kube::Result<()> {
        let path = format!("/api/v1/nodes/{name}");
        rest::patch::<Value>(&self.admin, &path, PatchKind::Merge, change).await.map(drop)
    }
}

/// The certificate of the worker with `directory`, whose kubelet's files are in `kubelet`. Its pods can write there.
pub fn client_certificate(directory: &Path, kubelet: &Path) -> Option<Certificate> {
    let pki = Entry::Pki.at(kubelet.strip_prefix(directory).ok()?);
    let path = kubelet_lite::certificate::Store::client(&pki).current_path();
    let pem = untrusted::read(directory, &path, MAX_CERTIFICATE_BYTES).ok()?;
    Certificate::from_pem(&String::from_utf8_lossy(&pem)).ok()
}

async fn until(holds: impl AsyncFn() -> bool) {
    /// Each attempt costs the control plane a request over TLS.
    const LEAST_PAUSE: Duration = Duration::from_millis(10);
    let begun = Instant::now();
    while !holds().await {
        tokio::join!(base::stall::pause(begun), tokio::time::sleep(LEAST_PAUSE));
    }
}
