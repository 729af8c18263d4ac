//! Creation and deletion of an owner's Pods, with upstream's Events.

use std::sync::Arc;

use client::light::Pod;
use futures::future::join_all;
use serde_json::{Value, json};

use super::{Cached, Session};
use crate::error::Result;
use crate::objects::Light;
use crate::owner;
use crate::replicaset::batches;

/// Pods created or deleted in one reconcile.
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

impl Session {
    /// Pods of the namespace without a controller.
    pub fn orphan_pods(&self, namespace: &str) -> Vec<Arc<Pod>> {
        self.context.caches.orphan_pods.of_namespace(namespace)
    }

    /// Creates Pods in doubling batches, so that a refused template costs one request.
    pub async fn create_pods(&self, owner: &impl Cached, mut pods: Vec<Value>) -> Result<()> {
        for size in batches(pods.len()) {
            let batch =
                join_all(pods.drain(..size).map(|pod| self.create::<Pod>(owner.namespace(), pod)));
            let results = batch.await;
            for result in &results {
                match result {
                    Ok(pod) => self.normal(
                        owner,
                        "SuccessfulCreate",
                        &format!("Created pod: {}", pod.name()),
                    ),
                    Err(error) => self.warning(
                        owner,
                        "FailedCreate",
                        &format!("Error creating: {}", error.message()),
                    ),
                }
            }
            results.into_iter().try_for_each(|result| result.map(drop))?;
        }
        Ok(())
    }

    pub async fn delete_pods(&self, owner: &impl Cached, pods: &[Arc<Pod>]) -> Result<()> {
        let deletions = join_all(pods.iter().map(|pod| self.delete::<Pod>(pod)));
        let results = deletions.await;
        for (pod, result) in pods.iter().zip(&results) {
            match result {
                Ok(()) => {
                    self.normal(owner, "SuccessfulDelete", &format!("Deleted pod: {}", pod.name()))
                }
                Err(error) => self.warning(
                    owner,
                    "FailedDelete",
                    &format!("Error deleting: {}", error.message()),
                ),
            }
        }
        results.into_iter().collect()
    }
}
