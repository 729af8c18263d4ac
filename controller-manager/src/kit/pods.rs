//! Creation and deletion of an owner's Pods, with upstream's Events.

use std::sync::Arc;

use client::light::Pod;
use futures::future::join_all;
use jiff::Timestamp;
use kube::ResourceExt;
use kube::api::DeleteParams;
use serde_json::{Value, json};

use super::dynamic::Item;
use super::{Cached, Session, owner};
use crate::clock::stamp;
use crate::error::Result;
use crate::objects::Light;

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

/// Both functions wait for the cache only after the last request.
impl Session {
    /// Creates Pods in doubling batches, so that a refused template costs one request.
    pub async fn create_pods(&self, owner: &impl Cached, pods: &[&Value]) -> Result<()> {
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
            self.written::<Pod>(&pod.metadata).await;
        }
        outcome
    }

    pub async fn delete_pods(&self, owner: &impl Cached, pods: &[Arc<Pod>]) -> Result<()> {
        let deletions =
            pods.iter().map(|pod| self.send_deletion::<Pod>(pod, DeleteParams::background()));
        let mut outcome = Ok(());
        for (result, pod) in join_all(deletions).await.into_iter().zip(pods) {
            match result {
                Ok(_) => {
                    self.normal(owner, "SuccessfulDelete", &format!("Deleted pod: {}", pod.name()));
                    self.deleted::<Pod>(pod).await;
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
