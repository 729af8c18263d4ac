//! The steps at the API by which an isolated node enters its cluster.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;
use certs::{Credentials, Kubeconfig};
use client::light::Node;
use kubelet_lite::rest::{self, PatchKind};
use local::data_dir::Entry;
use serde_json::{Value, json};

use super::plan::api_url;
use crate::bootstrap_token::{self, DEFAULT_GROUP, Token};
use crate::node::dns_service;
use crate::node_objects::set_conditions;
use crate::up::ready::node_is_ready;

/// Time for a node to become ready, and the lifetime of its token.
pub const TIMEOUT: Duration = Duration::from_secs(150);
/// The Service may have been deleted for good.
const DNS_TIMEOUT: Duration = Duration::from_secs(20);

pub struct Admission {
    kubeconfig: client::https::Kubeconfig,
    pub admin: kube::Client,
}

impl Admission {
    /// Reads the administrator's kubeconfig anew, which the first node renews.
    pub fn open(data_dir: &Path) -> anyhow::Result<Self> {
        let kubeconfig = client::https::Kubeconfig::read(&Entry::Kubeconfig.at(data_dir))?;
        Ok(Self { admin: kubeconfig.client("coracle")?, kubeconfig })
    }

    /// A worker asks for the cluster's DNS once, at its start.
    pub async fn await_dns(&self) {
        let is_there = async || dns_service::get(&self.admin).await.is_ok();
        if tokio::time::timeout(DNS_TIMEOUT, until(is_there)).await.is_err() {
            tracing::warn!("there is no Service kube-dns, so the workers' pods use the machine's name servers");
        }
    }

    /// A bootstrap kubeconfig for a worker without keys, which leads to the control plane with this number.
    pub async fn invite(&self, name: &str, control_plane: u32) -> anyhow::Result<String> {
        // After a restore, the Node holds the name for a kubelet and a key that are gone.
        let silent = json!({"type": "Ready", "status": "Unknown", "reason": "NodeReplaced"});
        set_conditions(&self.admin, name, &[silent]).await?;
        let unbound = json!({"metadata": {"annotations": {certs::node::HOST_KEY: null}}});
        match self.patch(name, &unbound).await {
            Err(error) if !rest::is_not_found(&error) => return Err(error.into()),
            _ => {}
        }
        let (token, end) = (Token::random(), bootstrap_token::expiration(TIMEOUT)?);
        let description = format!("for the isolated node {name}");
        let secret = token.to_secret(end.as_deref(), &[DEFAULT_GROUP.to_owned()], Some(&description));
        bootstrap_token::create(&self.admin, &secret).await.context("cannot create its token")?;
        let kubeconfig = Kubeconfig {
            cluster: "coracle",
            user: "bootstrap",
            context: "bootstrap",
            server: &api_url(control_plane),
            authorities: &self.kubeconfig.authority_pem()?,
            credentials: Credentials::Token(&token.reveal()),
        };
        Ok(kubeconfig.render())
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

    async fn patch(&self, name: &str, change: &Value) -> kube::Result<()> {
        let path = format!("/api/v1/nodes/{name}");
        rest::patch::<Value>(&self.admin, &path, PatchKind::Merge, change).await.map(drop)
    }
}

async fn until(holds: impl AsyncFn() -> bool) {
    /// Each attempt costs the control plane a request over TLS.
    const LEAST_PAUSE: Duration = Duration::from_millis(10);
    let begun = Instant::now();
    while !holds().await {
        tokio::join!(base::stall::pause(begun), tokio::time::sleep(LEAST_PAUSE));
    }
}
