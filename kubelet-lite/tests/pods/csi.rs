//! Volumes of a mock CSI driver. The tests act as its controllers.

use std::collections::BTreeMap;
use std::sync::Arc;

use data_encoding::HEXLOWER;
use kubelet_lite::rest::{self, PatchKind};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::cluster::{Cluster, pod_path};
use crate::mock_plugin::{Plugin, entry, field};
use crate::recorder::Recorder;

const STORAGE: &str = "/apis/storage.k8s.io/v1";
const CLAIMS: &str = "/api/v1/namespaces/default/persistentvolumeclaims";
const SOCKET: &str = "plugins_registry/with-the-directory-this-is-longer-than-the-address-of-a-unix-socket-can-be.sock";

pub fn driver() -> Plugin {
    let driver = Plugin::named("CSIPlugin", "mock", "1.0.0");
    driver.answer("NodeGetInfo", [field(1, "id"), field(3, entry(1, "mock/zone", "a"))].concat());
    let stage_and_expand = [1, 3].map(|capability| field(1, field(1, [8, capability])));
    driver.answer("NodeGetCapabilities", stage_and_expand.concat());
    driver
}

pub async fn set_status(cluster: &Cluster, path: &str, status: Value) {
    let (path, patch) = (format!("{path}/status"), json!({"status": status}));
    rest::patch::<Value>(&cluster.admin, &path, PatchKind::Merge, &patch).await.expect("patched");
}

/// A claim whose volume has grown to 2Mi, but for the node's part.
async fn bind_claim(cluster: &Cluster) {
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "volumeName": "pv",
            "resources": {"requests": {"storage": "2Mi"}}}});
    let uid = cluster.create(CLAIMS, &claim).await["metadata"]["uid"].take();
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "pv"},
        "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "2Mi"},
            "csi": {"driver": "mock", "volumeHandle": "h"},
            "claimRef": {"namespace": "default", "name": "data", "uid": uid}}});
    cluster.create("/api/v1/persistentvolumes", &volume).await;
    let status = json!({"phase": "Bound", "capacity": {"storage": "1Mi"},
        "allocatedResourceStatuses": {"storage": "NodeResizePending"}});
    set_status(cluster, &format!("{CLAIMS}/data"), status).await;
}

async fn attach(cluster: &Cluster) {
    let name = format!("csi-{}", HEXLOWER.encode(&Sha256::digest("hmockn1")));
    let attachment = json!({"apiVersion": "storage.k8s.io/v1", "kind": "VolumeAttachment",
        "metadata": {"name": name},
        "spec": {"attacher": "mock", "nodeName": "n1", "source": {"persistentVolumeName": "pv"}}});
    cluster.create(&format!("{STORAGE}/volumeattachments"), &attachment).await;
    let status = json!({"attached": true, "attachmentMetadata": {"lun": "7"}});
    set_status(cluster, &format!("{STORAGE}/volumeattachments/{name}"), status).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_volume_stays_staged_until_its_last_pod_is_gone_even_over_a_restart() {
    let (cluster, driver) = (Cluster::with(Arc::new(Recorder::new())).await, driver());
    let kubelet = cluster.kubelet().await;
    let _server = driver.serve(&cluster.files().join(SOCKET));
    bind_claim(&cluster).await;
    let spec = json!({"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]});
    cluster.pod("a", json!({}), spec.clone()).await;
    let is_in_use = |node: &Value| node["status"]["volumesInUse"][0] == "kubernetes.io/csi/mock^h";
    cluster.until("/api/v1/nodes/n1", "in use", is_in_use).await;
    assert_eq!(driver.count("NodeStageVolume"), 0);

    attach(&cluster).await;
    driver.until_call("NodeStageVolume", &entry(2, "lun", "7")).await;
    let is_expanded = |claim: &Value| claim["status"]["capacity"]["storage"] == "2Mi";
    cluster.until(&format!("{CLAIMS}/data"), "expanded", is_expanded).await;
    cluster.pod("b", json!({}), spec).await;
    // The mock makes no directory, so no container starts.
    cluster.until_pod("b", "published", |_| driver.count("NodePublishVolume") >= 2).await;
    cluster.remove_pod("a").await;
    let counts = || {
        ["NodeExpandVolume", "NodeUnpublishVolume", "NodeUnstageVolume"]
            .map(|one| driver.count(one))
    };
    assert_eq!(counts(), [1, 1, 0]);

    kubelet.stop().await;
    cluster.delete(&pod_path("b"), json!({"gracePeriodSeconds": 0})).await;
    let _kubelet = cluster.kubelet().await;
    cluster.until("/api/v1/nodes/n1", "released", |node| !is_in_use(node)).await;
    assert_eq!(counts(), [1, 2, 1]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_mount_is_unpublished_before_it_is_published_again() {
    let cluster = Cluster::with(Arc::new(Recorder::new())).await;
    let driver = driver();
    bind_claim(&cluster).await;
    attach(&cluster).await;
    let spec = json!({"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]});
    let pod = cluster.pod("a", json!({}), spec).await;
    let uid = pod["metadata"]["uid"].as_str().expect("a uid");
    let directory = cluster.files().join(format!("pods/{uid}/volumes/kubernetes.io~csi/pv"));
    let record = json!({"podUid": uid, "specVolID": "pv", "driverName": "mock", "volumeHandle": "h",
        "isBlock": false, "needsAttachment": true, "needsStaging": true, "progress": "Mounted"});
    std::fs::create_dir_all(&directory).expect("created");
    std::fs::write(directory.join("vol_data.json"), record.to_string()).expect("written");

    // Not even a failure of that call keeps the volume from its pod.
    driver.answer("NodeUnpublishVolume", None);
    let _kubelet = cluster.kubelet().await;
    let _server = driver.serve(&cluster.files().join(SOCKET));
    driver.until_call("NodePublishVolume", &field(1, "h")).await;
    assert_eq!(driver.count("NodeUnpublishVolume"), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_waits_for_the_driver_of_its_inline_volume_at_both_ends() {
    let (cluster, driver) = (Cluster::with(Arc::new(Recorder::new())).await, driver());
    let _kubelet = cluster.kubelet().await;
    let settings = json!({"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": "mock"},
        "spec": {"podInfoOnMount": true, "volumeLifecycleModes": ["Ephemeral"]}});
    cluster.create(&format!("{STORAGE}/csidrivers"), &settings).await;
    cluster
        .pod("p", json!({}), json!({"volumes": [{"name": "v", "csi": {"driver": "mock"}}]}))
        .await;
    assert!(cluster.until_event("p", "FailedMount").await.contains("registered CSI drivers"));

    let _server = driver.serve(&cluster.files().join(SOCKET));
    let csi_node = format!("{STORAGE}/csinodes/n1");
    let is_listed = |node: &Value| node["spec"]["drivers"][0]["topologyKeys"][0] == "mock/zone";
    cluster.until(&csi_node, "listed", is_listed).await;
    driver.until_call("NodePublishVolume", &entry(8, "csi.storage.k8s.io/pod.name", "p")).await;

    driver.answer("NodeUnpublishVolume", None);
    cluster.delete(&pod_path("p"), json!({})).await;
    assert!(cluster.until_event("p", "FailedUnmount").await.contains("Unavailable"));
    driver.answer("NodeUnpublishVolume", Vec::new());
    cluster.until_pod("p", "gone", Value::is_null).await;
    std::fs::remove_file(cluster.files().join(SOCKET)).expect("removed");
    cluster.until(&csi_node, "unlisted", |node| !is_listed(node)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_driver_gets_tokens_as_secrets_if_it_asks_for_that() {
    const TOKENS: &str = "csi.storage.k8s.io/serviceAccount.tokens";
    let (cluster, driver) = (Cluster::with(Arc::new(Recorder::new())).await, driver());
    let _kubelet = cluster.kubelet().await;
    let settings = json!({"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": "mock"},
        "spec": {"volumeLifecycleModes": ["Ephemeral"], "tokenRequests": [{"audience": "vault"}],
            "serviceAccountTokenInSecrets": true}});
    cluster.create(&format!("{STORAGE}/csidrivers"), &settings).await;
    let _server = driver.serve(&cluster.files().join(SOCKET));
    cluster
        .pod("p", json!({}), json!({"volumes": [{"name": "v", "csi": {"driver": "mock"}}]}))
        .await;
    driver.until_call("NodePublishVolume", TOKENS.as_bytes()).await;
    let request: Publication = driver.first_request("NodePublishVolume");
    assert!(request.secrets[TOKENS].contains("vault"));
    assert!(!request.volume_context.contains_key(TOKENS));
}

#[derive(prost::Message)]
struct Publication {
    #[prost(btree_map = "string, string", tag = "7")]
    secrets: BTreeMap<String, String>,
    #[prost(btree_map = "string, string", tag = "8")]
    volume_context: BTreeMap<String, String>,
}
