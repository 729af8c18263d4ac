//! A node's drivers and volumes in the API: its CSINode, topology labels and `volumesInUse`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::backoff::{Backoff, Bounds};
use objects::fields::{entry, items, text};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::messages::NodeInfo;
use super::record::{self, Record};
use crate::pod::shared::Shared;
use crate::rest::{self, PatchKind};

const CSI_NODES: &str = "/apis/storage.k8s.io/v1/csinodes";
const NODE_IDS: &str = "csi.volume.kubernetes.io/nodeid";
/// Annotation without which the attach/detach controller leaves a node alone.
const MANAGED: &str = "volumes.kubernetes.io/controller-managed-attach-detach";
const RETRY: Bounds = Bounds { base: Duration::from_millis(200), max: Duration::from_secs(30) };

type Drivers = BTreeMap<String, NodeInfo>;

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
            tracing::warn!(error, "CSI drivers and volumes not reported");
            tokio::time::sleep(backoff.next(rand::random())).await;
        }
    }
}

pub(super) async fn volumes_in_use(shared: &Shared) -> Result<(), String> {
    let _turn = shared.csi.reporting.lock().await;
    let records = record::of_node(&shared.layout).await?;
    let attached = records.iter().filter(|record| record.needs_attachment);
    let names = Vec::from_iter(attached.map(Record::unique_name).collect::<BTreeSet<_>>());
    let node = rest::object(&shared.client, &node_path(shared)).await?;
    if items(&node, "status.volumesInUse") == names {
        return Ok(());
    }
    patch(
        shared,
        &format!("{}/status", node_path(shared)),
        json!({"status": {"volumesInUse": names}}),
    )
    .await
}

pub async fn drivers(shared: &Shared) -> Result<(), String> {
    let _turn = shared.csi.reporting.lock().await;
    let drivers = shared.csi.drivers.all().into_iter();
    let drivers: Drivers = drivers.map(|(name, driver)| (name, driver.info.clone())).collect();
    let node = rest::object(&shared.client, &node_path(shared)).await?;
    if let Some(metadata) = node_patch(&node, &drivers)? {
        patch(shared, &node_path(shared), json!({"metadata": metadata})).await?;
    }
    write_csi_node(shared, &node, drivers.iter().map(listed).collect()).await
}

async fn write_csi_node(shared: &Shared, node: &Value, drivers: Vec<Value>) -> Result<(), String> {
    let name = &shared.config.node_name;
    let path = format!("{CSI_NODES}/{name}");
    let mut old = rest::object_or_null(&shared.client, &path).await?;
    objects::object::drop_nulls(&mut old);
    let owners = json!([{"apiVersion": "v1", "kind": "Node", "name": name, "uid": text(node, "metadata.uid")}]);
    let known = items(&old, "spec.drivers");
    if known == drivers && (old.is_null() || old["metadata"]["ownerReferences"] == owners) {
        return Ok(());
    }
    let new = json!({"apiVersion": "storage.k8s.io/v1", "kind": "CSINode",
        "metadata": {"name": name, "ownerReferences": owners}, "spec": {"drivers": drivers}});
    if old.is_null() {
        return rest::create::<Value>(&shared.client, CSI_NODES, &new)
            .await
            .map(drop)
            .map_err(rest::message);
    }
    // An entry cannot be changed, only removed and added.
    let kept: Vec<_> = known.iter().filter(|driver| drivers.contains(driver)).collect();
    if kept.len() < known.len() {
        patch(shared, &path, json!({"spec": {"drivers": kept}})).await?;
    }
    patch(shared, &path, new).await
}

fn listed((name, info): (&String, &NodeInfo)) -> Value {
    let mut driver = json!({"name": name, "nodeID": info.node_id});
    if let Some(topology) = info.topology.as_ref().filter(|topology| !topology.segments.is_empty())
    {
        driver["topologyKeys"] = topology.segments.keys().cloned().collect();
    }
    if info.max_volumes > 0 {
        driver["allocatable"] = json!({"count": info.max_volumes.min(i32::MAX.into())});
    }
    driver
}

/// Labels and annotations that the Node lacks.
fn node_patch(node: &Value, drivers: &Drivers) -> Result<Option<Value>, String> {
    let mut metadata = Value::Null;
    for (key, value) in
        drivers.values().flat_map(|info| &info.topology).flat_map(|one| &one.segments)
    {
        match entry(node, "metadata.labels", key) {
            None => metadata["labels"][key] = json!(value),
            Some(old) if old == value => {}
            Some(old) => {
                return Err(format!(
                    "topology {key}={value} of a driver collides with the node's label {key}={old}"
                ));
            }
        }
    }
    let ids: Value = drivers.iter().map(|(name, info)| (name, info.node_id.as_str())).collect();
    let ids = (!drivers.is_empty()).then(|| ids.to_string());
    if entry(node, "metadata.annotations", NODE_IDS) != ids.as_deref() {
        metadata["annotations"] = json!({NODE_IDS: ids, MANAGED: "true"});
    }
    Ok(metadata.is_object().then_some(metadata))
}

fn node_path(shared: &Shared) -> String {
    format!("/api/v1/nodes/{}", shared.config.node_name)
}

async fn patch(shared: &Shared, path: &str, body: Value) -> Result<(), String> {
    rest::patch::<Value>(&shared.client, path, PatchKind::Merge, &body)
        .await
        .map(drop)
        .map_err(rest::message)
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
        assert_eq!(node_patch(&json!({}), &Drivers::new()), Ok(None));
        let mut node = json!({"metadata": node_patch(&json!({}), &drivers).expect("no collision")});
        assert_eq!(node["metadata"]["annotations"][NODE_IDS], r#"{"d":"i"}"#);
        assert_eq!(node_patch(&node, &drivers), Ok(None));
        node["metadata"]["labels"]["zone"] = "b".into();
        assert!(node_patch(&node, &drivers).is_err());
    }
}
