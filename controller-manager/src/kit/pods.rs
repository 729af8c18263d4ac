//! Creation and deletion of an owner's Pods, with upstream's Events.

use std::sync::Arc;

use client::cache::Term;
use client::light::Pod;
use futures::future::join_all;
use jiff::Timestamp;
use kube::ResourceExt;
use kube::api::DeleteParams;
use serde_json::{Value, json};

use super::dynamic::Item;
use super::{CachedKind, CachedObject, Session, owner};
use crate::clock::stamp;
use crate::error::{Error, Result};
use crate::objects::{Light, PodExt};

/// Pods created or deleted in one reconcile, as upstream, so that one owner does not delay the others.
pub const BURST: usize = 500;

/// The Pod to create from a template.
pub fn from_template(owner: &impl Light, mut template: Value) -> Value {
    let mut metadata = template["metadata"].take();
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "generateName": format!("{}-", owner.name()),
            "namespace": owner.namespace(),
            "labels": metadata["labels"].take(),
            "annotations": metadata["annotations"].take(),
            "finalizers": metadata["finalizers"].take(),
            "ownerReferences": [owner::reference(owner)],
        },
        "spec": template["spec"].take(),
    })
}

/// The patch that tells why a Pod is about to be deleted.
pub fn disruption_target(reason: &str, message: &str, now: Timestamp) -> Value {
    json!({"status": {"conditions": [{
        "type": "DisruptionTarget",
        "status": "True",
        "reason": reason,
        "message": message,
        "lastTransitionTime": stamp(now),
    }]}})
}

fn by_node(pod: &Pod) -> Vec<Term> {
    Vec::from_iter(pod.node().map(Term::of))
}

fn by_claim(pod: &Pod) -> Vec<Term> {
    let claims = pod.spec.volumes.iter().map(|volume| volume.claim_name(pod.name()));
    claims.map(|claim| Term::of((Light::namespace(pod), claim))).collect()
}

impl Session {
    /// The cached Pods that are bound to a node, in no particular order.
    pub fn pods_on(&self, node: &str) -> Vec<Arc<Pod>> {
        self.cache::<Pod>().with(by_node, Term::of(node))
    }

    /// The cached Pods with a volume of this PersistentVolumeClaim, in no particular order.
    pub fn pods_with_claim(&self, namespace: &str, claim: &str) -> Vec<Arc<Pod>> {
        self.cache::<Pod>().with(by_claim, Term::of((namespace, claim)))
    }
}

/// Both functions wait for the cache only after the last request.
impl Session {
    /// Creates Pods in doubling batches, so that a refused template costs one request.
    pub async fn create_pods(&self, owner: &dyn CachedObject, pods: &[&Value]) -> Result<()> {
        // The cache may lack pods of this owner, which each reconcile would create again.
        let missing = self.cache::<Pod>().missing();
        if !pods.is_empty()
            && let Some(pod) = missing.iter().find(|key| &*key.namespace == owner.namespace())
        {
            let error = Error::UndecodablePod { pod: pod.to_string() };
            self.warning(owner, "FailedCreate", &format!("Error creating: {error}"));
            return Err(error);
        }
        let objects = self.objects::<Pod>(owner.namespace());
        let (mut created, mut outcome) = (Vec::new(), Ok(()));
        while outcome.is_ok() && created.len() < pods.len() {
            let batch = &pods[created.len()..pods.len().min(2 * created.len() + 1)];
            for result in join_all(batch.iter().map(|pod| objects.create::<Item>(pod))).await {
                match result {
                    Ok(pod) => {
                        self.normal(
                            owner,
                            "SuccessfulCreate",
                            &format!("Created pod: {}", pod.name_any()),
                        );
                        created.push(pod);
                    }
                    Err(error) => {
                        if !error.is_namespace_terminating() {
                            self.warning(
                                owner,
                                "FailedCreate",
                                &format!("Error creating: {}", error.message()),
                            );
                        }
                        outcome = outcome.and(Err(error));
                    }
                }
            }
        }
        for pod in created {
            self.written(CachedKind::of::<Pod>(), &pod.metadata).await;
        }
        outcome
    }

    pub async fn delete_pods(&self, owner: &dyn CachedObject, pods: &[Arc<Pod>]) -> Result<()> {
        let deletions =
            pods.iter().map(|pod| self.send_deletion(&**pod, DeleteParams::background()));
        let mut outcome = Ok(());
        for (result, pod) in join_all(deletions).await.into_iter().zip(pods) {
            match result {
                Ok(_) => {
                    self.normal(owner, "SuccessfulDelete", &format!("Deleted pod: {}", pod.name()));
                    self.deleted(&**pod).await;
                }
                Err(error) => {
                    self.warning(
                        owner,
                        "FailedDelete",
                        &format!("Error deleting: {}", error.message()),
                    );
                    outcome = outcome.and(Err(error));
                }
            }
        }
        outcome
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::replica_set;
    use crate::objects::Template;

    #[test]
    fn a_pod_is_the_template_with_an_owner() {
        let mut owner = replica_set("web-6f", 1);
        owner.spec.template = Template::of(&json!({
            "metadata": {"labels": {"app": "web"}, "annotations": {"a": "b"}, "name": "ignored"},
            "spec": {"containers": [{"name": "c", "new-field": {"kept": true}}]},
        }));
        let expected = json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {
                "generateName": "web-6f-",
                "namespace": "default",
                "labels": {"app": "web"},
                "annotations": {"a": "b"},
                "finalizers": null,
                "ownerReferences": [{
                    "apiVersion": "apps/v1",
                    "kind": "ReplicaSet",
                    "name": "web-6f",
                    "uid": "uid-web-6f",
                    "controller": true,
                    "blockOwnerDeletion": true,
                }],
            },
            "spec": {"containers": [{"name": "c", "new-field": {"kept": true}}]},
        });
        assert_eq!(from_template(&owner, owner.spec.template.value()), expected);
    }
}
