//! Asks the kubelets of joined nodes whether they have followed a change of the cluster's CA.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow};
use certs::cluster::AuthorityKind;
use certs::node::HOST_KEY;
use certs::rotation::Step;
use certs::x509::Certificate;
use client::light::Node;
use futures::StreamExt;
use kubelet_lite::certificate::revocations;
use kubelet_lite::rest;
use kubelet_lite::server::NodeCertificates;
use serde_json::Value;

use crate::up::node_trust::signer;

/// Longer than a node that has just died stays Ready. After it a step is refused, or a warning names the nodes that
/// lag.
pub const FOLLOW_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_NAMED: usize = 20;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_REQUESTS: usize = 32;

/// A control plane or a node that has not followed.
pub struct Laggard {
    /// A clause that names it and tells why.
    pub text: String,
    /// True if waiting does not help.
    pub is_down: bool,
}

impl Laggard {
    pub fn not_loaded(name: String) -> Self {
        Self { text: format!("{name} has not loaded the last step"), is_down: false }
    }
}

pub fn describe(laggards: &[Laggard]) -> String {
    let mut texts: Vec<_> = laggards.iter().take(MAX_NAMED).map(|one| one.text.clone()).collect();
    if laggards.len() > MAX_NAMED {
        texts.push(format!("and {} more", laggards.len() - MAX_NAMED));
    }
    texts.join("; ")
}

/// The state that every node has to reach.
pub enum Goal {
    /// It runs a kubelet that follows changes.
    Answers,
    /// It has these revocation lists.
    Rejects(String),
    /// It trusts this CA.
    Trusts(Box<Certificate>),
    /// It has no certificate of these CAs.
    HasLeft(Vec<Certificate>),
}

impl Goal {
    /// The goal before `step`, which has to be the next step of the cluster's CA in `pki`.
    pub fn before(pki: &Path, step: Step) -> anyhow::Result<Self> {
        let read = |name: &str| base::textfile::read(&pki.join(name));
        Ok(match step {
            Step::Announce => Self::Answers,
            Step::Switch => Self::Trusts(Box::new(Certificate::from_pem(&read("ca.next.crt")?)?)),
            Step::Retire => {
                let mut former = Certificate::all_from_pem(&read("ca.crt")?)?;
                // Without a key, the first CA stays.
                let kept =
                    signer(pki, AuthorityKind::Kubernetes).or_else(|| former.first().cloned());
                former.retain(|one| Some(one) != kept.as_ref());
                Self::HasLeft(former)
            }
        })
    }

    fn shortfall(&self, node: &NodeCertificates) -> Option<&'static str> {
        match self {
            Self::Answers => None,
            Self::Rejects(lists) => {
                (!revocations::includes(&node.revocations, lists)).then_some("lacks the revocation")
            }
            Self::Trusts(successor) => (!node.authorities.contains(&successor.to_pem()))
                .then_some("does not trust the new CA"),
            Self::HasLeft(former) => {
                let mut own = node.own.iter().filter_map(|pem| Certificate::from_pem(pem).ok());
                own.any(|own| former.iter().any(|issuer| own.verify_issued_by(issuer).is_ok()))
                    .then_some("has a certificate of the old CA")
            }
        }
    }

    /// The advice for a kubelet that neither follows nor tells what it has.
    fn foreign_shortfall(&self) -> &'static str {
        match self {
            Self::Answers => "runs another kubelet, which you have to update by hand (use --step)",
            Self::Rejects(_) => "runs another kubelet, which knows no revocations (replace the CA)",
            Self::Trusts(_) => "runs another kubelet (give it the new ca.crt, then add --force)",
            Self::HasLeft(_) => "runs another kubelet (give it new certificates, then add --force)",
        }
    }

    /// Asks the nodes that are not in `done`, and adds those that have reached the goal.
    pub async fn laggards(
        &self,
        admin: &kube::Client,
        done: &mut BTreeSet<String>,
    ) -> anyhow::Result<Vec<Laggard>> {
        // The light view of a Node lacks the kubelet's version.
        let list = bounded(rest::optional::<Value>(admin, "/api/v1/nodes")).await?;
        let items = list.as_ref().and_then(|list| list["items"].as_array()).context("no list")?;
        let name = |node: &Node| node.metadata.name.clone().unwrap_or_default();
        let mut nodes = Vec::new();
        let mut laggards = Vec::new();
        for item in items {
            let node: Node = serde_json::from_str(&item.to_string())?;
            // Only a joined kubelet of ours has a host key. That of a control plane reads the PKI itself.
            if node.metadata.annotations.iter().any(|all| all.contains_key(HOST_KEY)) {
                nodes.push(node);
            } else if has_foreign_kubelet(item) {
                let text = format!("node {} {}", name(&node), self.foreign_shortfall());
                laggards.push(Laggard { text, is_down: true });
            }
        }
        nodes.retain(|node| !done.contains(&name(node)));
        let requests = futures::stream::iter(nodes).map(|node| async move {
            let path = format!("/api/v1/nodes/{}/proxy/certificates", name(&node));
            let answer = bounded(rest::optional::<NodeCertificates>(admin, &path)).await;
            (node, answer)
        });
        for (node, answer) in requests.buffered(MAX_REQUESTS).collect::<Vec<_>>().await {
            let is_down = answer.as_ref().map_or(!node.is_ready(), Option::is_none);
            let shortfall = match answer {
                Ok(Some(certificates)) => self.shortfall(&certificates).map(str::to_owned),
                Ok(None) => Some("runs Coracle 0.1.0, and needs an upgrade".to_owned()),
                Err(_) if is_down => Some("is down".to_owned()),
                Err(error) => Some(format!("cannot be asked ({error})")),
            };
            if let Some(shortfall) = shortfall {
                let text = format!("node {} {shortfall}", name(&node));
                laggards.push(Laggard { text, is_down });
            } else {
                done.insert(name(&node));
            }
        }
        Ok(laggards)
    }
}

/// False for a Node to which no kubelet has reported.
fn has_foreign_kubelet(node: &Value) -> bool {
    let version = node["status"]["nodeInfo"]["kubeletVersion"].as_str().unwrap_or_default();
    !version.is_empty() && !version.contains("coracle")
}

async fn bounded<T>(request: impl Future<Output = kube::Result<T>>) -> anyhow::Result<T> {
    let answer = tokio::time::timeout(REQUEST_TIMEOUT, request).await.context("no answer")?;
    answer.map_err(|error| anyhow!(local::output::printable(rest::message(error).trim())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_has_to_trust_the_new_authority_and_then_replace_both_certificates()
    -> anyhow::Result<()> {
        let old = certs::Authority::generate("ca")?;
        let new = certs::Authority::generate("ca")?;
        let successor = Certificate::from_pem(new.certificate_pem())?;
        let trusting = NodeCertificates { authorities: successor.to_pem(), ..Default::default() };
        let goal = Goal::Trusts(Box::new(successor));
        assert!(goal.shortfall(&NodeCertificates::default()).is_some());
        assert!(goal.shortfall(&trusting).is_none());

        let goal = Goal::HasLeft(Certificate::all_from_pem(old.certificate_pem())?);
        for (issuers, has_left) in [([&new, &old], false), ([&new, &new], true)] {
            let mut node = NodeCertificates::default();
            for issuer in issuers {
                node.own.push(issuer.issue(&certs::Leaf::client("node", None))?.certificate);
            }
            assert_eq!(goal.shortfall(&node).is_none(), has_left);
        }
        Ok(())
    }
}
