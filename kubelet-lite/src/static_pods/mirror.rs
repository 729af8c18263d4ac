//! Mirror pods: the API's view of static pods. They are never run, and deleting one only renews it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use objects::fields::{items, text};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::manifest::{Manifest, Manifests};
use crate::pod::publish;
use crate::pod::shared::Shared;
use crate::pod::status::PodStatus;
use crate::pod::types::Pod;
use crate::rest::{self, PatchKind};

/// Its value is the uid of the static pod.
pub const ANNOTATION: &str = client::built_in::MIRROR;

const RETRY: Duration = Duration::from_secs(2);

/// The node's mirror pods in the API, by `namespace/name`.
pub type Mirrors = BTreeMap<String, Arc<Pod>>;

pub async fn run(shared: &Shared, mut manifests: watch::Receiver<Manifests>) {
    let mut mirrors = shared.mirrors.subscribe();
    loop {
        let wanted = manifests.borrow_and_update().clone();
        let present = mirrors.borrow_and_update().clone();
        let mut results = Vec::new();
        for (key, mirror) in &present {
            if shared.config.built_in.is_none() || !client::built_in::is_pod(&mirror.metadata) {
                results.push((key, Box::pin(update(shared, mirror, wanted.get(key))).await));
            }
        }
        for (key, manifest) in wanted.iter().filter(|(key, _)| !present.contains_key(*key)) {
            let mut mirror = Value::clone(&manifest.object);
            mirror["metadata"]["annotations"][ANNOTATION] = manifest.pod.uid().into();
            mirror["metadata"]["namespace"] = manifest.pod.namespace().into();
            results.push((key, Box::pin(create(shared, mirror)).await.map(drop)));
        }
        results.retain(|(_, result)| result.is_err());
        for (pod, result) in &results {
            // After a conflict the watch brings what is there.
            if let Err(error) = result
                && rest::code(error) != Some(409)
            {
                tracing::warn!(pod, %error, "mirror pod not written");
            }
        }
        tokio::select! {
            Ok(()) = manifests.changed() => {}
            _ = mirrors.changed() => {}
            () = tokio::time::sleep(RETRY), if !results.is_empty() => {}
        }
    }
}

/// Creates a pod that this node owns.
pub(super) async fn create(shared: &Shared, mut mirror: Value) -> kube::Result<Pod> {
    let name = &shared.config.node_name;
    let node: client::light::Node =
        rest::get(&shared.client, &format!("/api/v1/nodes/{name}")).await?;
    mirror["metadata"]["ownerReferences"] = json!([{"apiVersion": "v1", "kind": "Node",
        "name": name, "uid": node.metadata.uid, "controller": true}]);
    // No taint evicts a static pod.
    let always = [json!({"operator": "Exists", "effect": "NoExecute"})];
    mirror["spec"]["tolerations"] = [items(&mirror, "spec.tolerations"), &always].concat().into();
    let path = format!("/api/v1/namespaces/{}/pods", text(&mirror, "metadata.namespace"));
    rest::create(&shared.client, &path, &mirror).await
}

/// Copies the status, or deletes a mirror that is out of date.
async fn update(shared: &Shared, mirror: &Pod, manifest: Option<&Manifest>) -> kube::Result<()> {
    let uid = manifest.map(|manifest| manifest.pod.uid());
    let Some(uid) = uid.filter(|_| uid == mirror.annotation(ANNOTATION) && !mirror.is_deleted())
    else {
        return delete(shared, mirror).await;
    };
    let status = shared.pods.get(uid).and_then(|handle| handle.reported());
    let Some(status) = status else { return Ok(()) };
    set_status(shared, mirror, &status).await
}

pub(super) async fn delete(shared: &Shared, mirror: &Pod) -> kube::Result<()> {
    let options = json!({"apiVersion": "v1", "kind": "DeleteOptions",
        "gracePeriodSeconds": 0, "preconditions": {"uid": mirror.uid()}});
    rest::delete(&shared.client, &path(mirror), &options).await
}

/// Writes nothing if the mirror has this status.
pub(super) async fn set_status(
    shared: &Shared,
    mirror: &Pod,
    status: &PodStatus,
) -> kube::Result<()> {
    if !publish::differs(&mirror.status, status) {
        return Ok(());
    }
    let patch = publish::patch(mirror.uid(), &mirror.status, status);
    let path = format!("{}/status", path(mirror));
    rest::patch::<Pod>(&shared.client, &path, PatchKind::Strategic, &patch).await.map(drop)
}

fn path(mirror: &Pod) -> String {
    format!("/api/v1/namespaces/{}/pods/{}", mirror.namespace(), mirror.name())
}
