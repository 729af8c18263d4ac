//! A node's drivers and volumes in the API: its CSINode, topology labels and `volumesInUse`.

use std::collections::BTreeMap;
use std::time::Duration;

use base::order::CollectOrdered;
use client::backoff::{Backoff, Bounds};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::messages::NodeInfo;
use super::record::{self, Record};
use crate::pod::shared::Shared;
use crate::rest::{self, PatchKind};
use crate::volume::Fault;

const CSI_NODES: &str = "/apis/storage.k8s.io/v1/csinodes";
const NODE_IDS: &str = "csi.volume.kubernetes.io/nodeid";
/// Annotation without which the attach/detach controller leaves a node alone.
const MANAGED: &str = "volumes.kubernetes.io/controller-managed-attach-detach";
const RETRY: Bounds = Bounds { base: Duration::from_millis(200), max: Duration::from_secs(30) };

type Drivers = BTreeMap<String, NodeInfo>;

#[view("core.v1.Node")]
#[derive(Default, Deserialize)]
struct Node {
    metadata: ObjectMeta,
    status: NodeStatus,
}

#[view("core.v1.NodeStatus")]
#[derive(Default, Deserialize)]
struct NodeStatus {
    volumes_in_use: Vec<String>,
}

#[view("storage.v1.CSINode")]
#[derive(Default, Deserialize)]
struct CsiNode {
    metadata: ObjectMeta,
    spec: CsiNodeSpec,
}

#[view("storage.v1.CSINodeSpec")]
#[derive(Default, Deserialize)]
struct CsiNodeSpec {
    drivers: Vec<Listed>,
}

#[view("storage.v1.CSINodeDriver", omit_empty)]
#[derive(Clone, PartialEq, Default, Deserialize, Serialize)]
struct Listed {
    name: String,
    node_id: String,
    topology_keys: Vec<String>,
    allocatable: Option<Allocatable>,
}

#[view("storage.v1.VolumeNodeResources", omit_empty)]
#[derive(Clone, PartialEq, Default, Deserialize, Serialize)]
struct Allocatable {
    count: Option<i32>,
}

/// Reports what has gone, and everything again whenever the Node is registered. Never returns.
pub async fn run(shared: &Shared, mut registered: watch::Receiver<bool>) {
    let mut changes = shared.csi.drivers.subscribe();
    loop {
        tokio::select! {
            Ok(()) = registered.changed() => {}
            Ok(()) = changes.changed() => {}
            () = shared.csi.released.notified() => {}
        }
        let mut backoff = Backoff::new(RETRY);
        while let Err(error) = volumes_in_use(shared).await.and(drivers(shared).await) {
            tracing::warn!(%error, "CSI drivers and volumes not reported");
            tokio::time::sleep(backoff.next(rand::random())).await;
        }
    }
}

pub(super) async fn volumes_in_use(shared: &Shared) -> Result<(), Fault> {
    let _turn = shared.csi.reporting.lock().await;
    let records = record::of_node(&shared.layout).await?;
    let attached = records.iter().filter(|record| record.needs_attachment);
    let names = Vec::from_iter(attached.map(Record::unique_name).collect_set());
    let node: Node = rest::get(&shared.client, &node_path(shared)).await?;
    if node.status.volumes_in_use == names {
        return Ok(());
    }
    patch(
        shared,
        &format!("{}/status", node_path(shared)),
        json!({"status": {"volumesInUse": names}}),
    )
    .await
}

pub async fn drivers(shared: &Shared) -> Result<(), Fault> {
    let _turn = shared.csi.reporting.lock().await;
    let drivers = shared.csi.drivers.all().into_iter();
    let drivers: Drivers = drivers.map(|(name, driver)| (name, driver.info.clone())).collect_map();
    let node: Node = rest::get(&shared.client, &node_path(shared)).await?;
    if let Some(metadata) = node_patch(&node.metadata, &drivers)? {
        patch(shared, &node_path(shared), json!({"metadata": metadata})).await?;
    }
    write_csi_node(shared, &node, drivers.iter().map(listed).collect()).await
}

async fn write_csi_node(shared: &Shared, node: &Node, drivers: Vec<Listed>) -> Result<(), Fault> {
    let name = &shared.config.node_name;
    let path = format!("{CSI_NODES}/{name}");
    let old: Option<CsiNode> = rest::optional(&shared.client, &path).await?;
    let owners =
        json!([{"apiVersion": "v1", "kind": "Node", "name": name, "uid": node.metadata.uid}]);
    let new = json!({"apiVersion": "storage.k8s.io/v1", "kind": "CSINode",
        "metadata": {"name": name, "ownerReferences": owners}, "spec": {"drivers": drivers}});
    let Some(CsiNode { metadata, spec: CsiNodeSpec { drivers: known } }) = old else {
        if !drivers.is_empty() {
            rest::create::<Value>(&shared.client, CSI_NODES, &new).await?;
        }
        return Ok(());
    };
    if known == drivers && json!(metadata.owner_references) == owners {
        return Ok(());
    }
    // An entry cannot be changed, only removed and added.
    let kept: Vec<_> = known.iter().filter(|driver| drivers.contains(driver)).collect();
    if kept.len() < known.len() {
        patch(shared, &path, json!({"spec": {"drivers": kept}})).await?;
    }
    patch(shared, &path, new).await
}

fn listed((name, info): (&String, &NodeInfo)) -> Listed {
    let count = Some(info.max_volumes.try_into().unwrap_or(i32::MAX));
    Listed {
        name: name.clone(),
        node_id: info.node_id.clone(),
        topology_keys: info.topology.iter().flat_map(|one| one.segments.keys().cloned()).collect(),
        allocatable: (info.max_volumes > 0).then_some(Allocatable { count }),
    }
}

/// Labels and annotations that the Node lacks.
fn node_patch(node: &ObjectMeta, drivers: &Drivers) -> Result<Option<Value>, Fault> {
    let mut metadata = Value::Null;
    for (key, value) in
        drivers.values().flat_map(|info| &info.topology).flat_map(|one| &one.segments)
    {
        match node.labels.as_ref().and_then(|labels| labels.get(key)) {
            None => metadata["labels"][key] = json!(value),
            Some(old) if old == value => {}
            Some(old) => {
                return Err(Fault::Refused(format!(
                    "topology {key}={value} of a driver collides with the node's label {key}={old}"
                )));
            }
        }
    }
    let ids: Value = drivers.iter().map(|(name, info)| (name, info.node_id.as_str())).collect();
    let ids = (!drivers.is_empty()).then(|| ids.to_string());
    if node.annotations.as_ref().and_then(|all| all.get(NODE_IDS)) != ids.as_ref() {
        metadata["annotations"] = json!({NODE_IDS: ids, MANAGED: "true"});
    }
    Ok(metadata.is_object().then_some(metadata))
}

fn node_path(shared: &Shared) -> String {
    format!("/api/v1/nodes/{}", shared.config.node_name)
}

async fn patch(shared: &Shared, path: &str, body: Value) -> Result<(), Fault> {
    Ok(rest::patch::<Value>(&shared.client, path, PatchKind::Merge, &body).await.map(drop)?)
}

#[cfg(test)]
mod tests {
    use super::super::messages::Topology;
    use super::*;

    #[test]
    fn a_driver_adds_labels_and_changes_none() {
        let topology = Some(Topology { segments: [("zone".into(), "a".into())].into() });
        let drivers =
            [("d".into(), NodeInfo { node_id: "i".into(), max_volumes: 0, topology })].into();
        let new = ObjectMeta::default();
        assert_eq!(node_patch(&new, &Drivers::new()).unwrap(), None);
        let patch = node_patch(&new, &drivers).unwrap().expect("a change");
        assert_eq!(patch["annotations"][NODE_IDS], r#"{"d":"i"}"#);
        let mut node = serde_json::from_value(patch).unwrap();
        assert_eq!(node_patch(&node, &drivers).unwrap(), None);
        node.labels = Some([("zone".into(), "b".into())].into());
        assert!(matches!(node_patch(&node, &drivers), Err(Fault::Refused(_))));
    }
}
