//! The change from the built-in Ingress to an installed Traefik, in an order that leaves no Ingress unserved.
//!
//! The labels on Traefik's objects are the only state, so any server can go on after a restart.

use std::time::Duration;

use anyhow::ensure;
use http_ports::{ANNOTATION, AWAITS, Owner, REPLACES};
use kube::Client;
use kubelet_lite::rest::{self, PatchKind};
use objects::fields::{entry, flag, items, text};
use serde_json::{Value, json};

const PODS: &str = "/api/v1/namespaces/kube-system/pods";
const SERVICES: &str = "/api/v1/namespaces/kube-system/services";
const CLASSES: &str = "/apis/networking.k8s.io/v1/ingressclasses";
/// Time for a Service to get the nodes' addresses. A slower one is found by the next attempt.
const ADDRESS_PAUSE: Duration = Duration::from_secs(1);

pub struct Handover<'a> {
    pub client: &'a Client,
}

impl Handover<'_> {
    pub async fn is_done(&self) -> kube::Result<bool> {
        let all = [self.list(SERVICES).await?, self.list(CLASSES).await?].concat();
        Ok(!all.is_empty() && all.iter().all(is_marked))
    }

    /// Fails while Traefik cannot take requests.
    pub async fn perform(&self) -> anyhow::Result<()> {
        let pods = self.list(PODS).await?;
        if pods.iter().any(needs_host_ports) {
            self.mark(SERVICES).await?;
            return Ok(self.mark(CLASSES).await?);
        }
        ensure!(
            pods.iter().any(is_ready),
            "Traefik takes over once it has a ready pod; see `kubectl -n kube-system get pods`"
        );
        self.mark(SERVICES).await?;
        tokio::time::sleep(ADDRESS_PAUSE).await;
        // A Traefik that is held back may get no address, and `coracle status` tells why.
        let is_held = self.list(CLASSES).await?.iter().any(|class| {
            let decided = entry(class, "metadata.annotations", ANNOTATION);
            matches!(Owner::from_annotation(decided), Owner::Held(_))
        });
        ensure!(
            is_held || !self.list(SERVICES).await?.iter().any(lacks_address),
            "Traefik takes over once its load balancer has an address; see `kubectl -n kube-system describe service traefik`"
        );
        Ok(self.mark(CLASSES).await?)
    }

    async fn list(&self, path: &str) -> kube::Result<Vec<Value>> {
        let selected = format!("{path}?labelSelector={AWAITS}");
        let list: Value = rest::get(self.client, &selected).await?;
        Ok(items(&list, "items").to_vec())
    }

    /// An upgrade by helm keeps a label that is not the chart's.
    async fn mark(&self, path: &str) -> kube::Result<()> {
        let change = json!({"metadata": {"labels": {REPLACES: "true"}}});
        for object in self.list(path).await? {
            if !is_marked(&object) {
                let path = format!("{path}/{}", text(&object, "metadata.name"));
                rest::patch::<Value>(self.client, &path, PatchKind::Merge, &change).await?;
            }
        }
        Ok(())
    }
}

fn is_marked(object: &Value) -> bool {
    entry(object, "metadata.labels", REPLACES).is_some()
}

fn is_ready(pod: &Value) -> bool {
    items(pod, "status.conditions")
        .iter()
        .any(|one| one["type"] == "Ready" && one["status"] == "True")
}

/// True for a pod in the host's network that has got its image. It may not get ready before the ports are free.
fn needs_host_ports(pod: &Value) -> bool {
    flag(pod, "spec.hostNetwork")
        && items(pod, "status.containerStatuses")
            .iter()
            .any(|one| !text(one, "containerID").is_empty())
}

fn lacks_address(service: &Value) -> bool {
    text(service, "spec.type") == "LoadBalancer"
        && items(service, "status.loadBalancer.ingress").is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hosts_ports_go_only_to_a_pod_that_has_started() {
        for (is_on_host, id, expected) in
            [(true, "a", true), (true, "", false), (false, "a", false)]
        {
            let pod = json!({"spec": {"hostNetwork": is_on_host}, "status": {"containerStatuses": [{"containerID": id}]}});
            assert_eq!(needs_host_ports(&pod), expected);
        }
    }
}
