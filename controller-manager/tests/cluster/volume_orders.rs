//! Tests of the provisioner's orders in the annotations of a Node. The test stands in for the kubelet.

use std::path::Path;

use client::local_volume::{HOLDS_VOLUMES, PREFIX};
use controller_manager::LocalVolumes;
use kube::ResourceExt;
use objects::bin_list;
use objects::local_volume::{BIN, PROVISIONED_BY, PROVISIONER};
use serde_json::{Value, json};
use store::{PutRequest, Store};

use crate::harness::{Cluster, bare};
use crate::storage::claim;

const NODES: &str = "v1/nodes";
const STEP: &str = "local-volumes.coracle.io/";
const SHARE: usize = 64;

fn provisioner(node: &str, directory: &Path) -> Option<LocalVolumes> {
    Some(LocalVolumes {
        node: node.to_owned(),
        has_node: false,
        directory: directory.to_owned(),
        serves_local_path: false,
        substitutes_local_path: false,
        local_path_dir: None,
    })
}

/// The annotations that have an order to create a volume.
fn orders(node: &Value) -> Vec<String> {
    steps(node, "create")
}

fn steps(node: &Value, wanted: &str) -> Vec<String> {
    let annotations = node["metadata"]["annotations"].as_object().into_iter().flatten();
    annotations.filter(|(_, step)| *step == wanted).map(|(key, _)| key.clone()).collect()
}

/// Returns the annotation of the claim's order.
async fn create_claim(cluster: &Cluster, namespace: &str, name: &str) -> String {
    let mut claim = claim(name);
    claim["metadata"]["namespace"] = namespace.into();
    claim["metadata"]["annotations"] = json!({"volume.kubernetes.io/selected-node": "holder"});
    claim["spec"]["storageClassName"] = "local".into();
    format!("{STEP}{PREFIX}{}", cluster.create(claim).await.uid().unwrap())
}

#[tokio::test]
async fn a_namespace_keeps_to_its_share_of_a_node_and_gets_all_its_volumes() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_from(|config| {
        config.local_volumes = provisioner("server", directory.path());
    })
    .await;
    let mut node = bare("Node", "holder");
    node["metadata"]["annotations"] = json!({HOLDS_VOLUMES: "/volumes"});
    cluster.create(node).await;
    cluster.create(bare("Namespace", "quiet")).await;
    let class = json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "local"},
        "provisioner": PROVISIONER, "volumeBindingMode": "WaitForFirstConsumer"});
    let classes = "/apis/storage.k8s.io/v1/storageclasses";
    let request = http::Request::post(classes).header("content-type", "application/json");
    let request = request.body(class.to_string().into_bytes()).unwrap();
    cluster.client.request::<Value>(request).await.unwrap();

    for number in 0..SHARE + 6 {
        create_claim(&cluster, "default", &format!("build-{number}")).await;
    }
    cluster.until(NODES, "holder", "a full share", |node| orders(node).len() >= SHARE).await;
    let other = create_claim(&cluster, "quiet", "db").await;
    let has_other = |node: &Value| orders(node).contains(&other);
    let node = cluster.until(NODES, "holder", "the other namespace's order", has_other).await;
    assert_eq!(orders(&node).len(), SHARE + 1);

    let answers: Value = orders(&node).into_iter().map(|key| (key, "created")).collect();
    cluster.merge(NODES, "holder", json!({"metadata": {"annotations": answers}})).await;
    cluster.until(NODES, "holder", "the remaining orders", |node| orders(node).len() == 6).await;
}

async fn create_holder(cluster: &Cluster, directory: &Path, bin: Value) {
    let mut node = bare("Node", "holder");
    node["metadata"]["annotations"] = json!({HOLDS_VOLUMES: directory, BIN: bin.to_string()});
    cluster.create(node).await;
}

fn volume_of_holder(directory: &Path, name: &str) -> Value {
    let host = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": ["holder"]});
    let mut volume = bare("PersistentVolume", name);
    volume["metadata"]["annotations"] = json!({PROVISIONED_BY: PROVISIONER});
    volume["spec"] = json!({
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "1Gi"},
        "hostPath": {"path": directory.join(name)},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [host]}]}},
        "persistentVolumeReclaimPolicy": "Delete",
    });
    volume
}

#[tokio::test]
async fn a_full_store_frees_the_volumes_whose_orders_have_no_room() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = store::Config::default();
    store.maintenance.quota_bytes = 32 << 20;
    let cluster = Cluster::start_over(store, |config| {
        config.local_volumes = provisioner("holder", directory.path());
    })
    .await;
    create_holder(&cluster, directory.path(), json!({})).await;
    let release = async |name: &str| {
        std::fs::create_dir_all(directory.path().join(name).join("rows")).unwrap();
        let mut volume = volume_of_holder(directory.path(), name);
        volume["spec"]["claimRef"] = json!({"namespace": "default", "name": name, "uid": name});
        cluster.create(volume).await;
    };
    // The provisioner has to know of the bin before the first release.
    cluster.create(volume_of_holder(directory.path(), "pvc-seen")).await;
    let seen = json!({"pvc-seen": {"until": i32::MAX, "bytes": 1}}).to_string();
    cluster.merge(NODES, "holder", json!({"metadata": {"annotations": {BIN: seen}}})).await;
    cluster.until(NODES, "holder", "a first order", |node| orders(node).len() == 1).await;
    for number in 0..SHARE {
        release(&format!("pvc-{number}")).await;
    }
    cluster
        .until(NODES, "holder", "a full share", |node| steps(node, "delete").len() == SHARE)
        .await;
    let late = ["pvc-late-a", "pvc-late-b", "pvc-late-c"];
    for name in late {
        release(name).await;
        let is_released = |volume: &Value| volume["status"]["phase"] == "Released";
        cluster.until("v1/persistentvolumes", name, "its release", is_released).await;
    }
    let left = || late.into_iter().filter(|name| directory.path().join(name).exists()).count();
    assert_eq!(left(), late.len());

    for number in 0.. {
        let key = format!("filler-{number}").into();
        let filler = PutRequest { key, value: vec![0; 1 << 20].into(), ..PutRequest::default() };
        if cluster.store.put(filler).await.is_err() {
            break;
        }
    }
    let are_freed = || async { if left() == 0 { Ok(()) } else { Err(json!(left())) } };
    cluster.eventually("the removal of their files", are_freed).await;
}

#[tokio::test]
async fn a_volume_is_ordered_back_from_a_page_of_the_bin() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_from(|config| {
        config.local_volumes = provisioner("server", directory.path());
    })
    .await;
    cluster.create(volume_of_holder(directory.path(), "pvc-paged")).await;
    let paged = json!({"pvc-paged": {"until": i32::MAX, "bytes": 1}}).to_string();
    let name = bin_list::page_name("holder", 0);
    let page = json!({"metadata": {"name": name, "annotations": {BIN: paged}}});
    let request =
        http::Request::post(bin_list::pages_path()).header("content-type", "application/json");
    let request = request.body(page.to_string().into_bytes()).unwrap();
    cluster.client.request::<Value>(request).await.unwrap();
    let rest = json!({"pages": 1, "volumes": 1, "bytes": 1});
    let latest = json!({"pvc-latest": {"until": i32::MAX, "bytes": 1, "rest": rest}});
    create_holder(&cluster, directory.path(), latest).await;
    let is_ordered = |node: &Value| orders(node) == [format!("{STEP}pvc-paged")];
    cluster.until(NODES, "holder", "the order", is_ordered).await;
}
