//! Tests of a provisioner whose cache of one resource is behind, as after a pause of its server.

use std::path::Path;
use std::sync::Arc;

use client::local_volume::PREFIX;
use controller_manager::{Config, LocalVolumes};
use kube::api::DeleteParams;
use kube::{Client, ResourceExt};
use objects::Identity;
use objects::local_volume::{BIN, PROVISIONER};
use serde_json::{Value, json};
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::harness::{Cluster, bare};
use crate::storage::claim;

const NODES: &str = "v1/nodes";
const VOLUMES: &str = "v1/persistentvolumes";
const CLAIMS: &str = "v1/persistentvolumeclaims";

/// The moment at which the cache of a resource stops.
#[derive(Clone)]
struct Freeze {
    path: String,
    revision: String,
}

impl Freeze {
    async fn now(cluster: &Cluster, resource: &str) -> Self {
        let list = cluster.api(resource).list(&Default::default()).await.unwrap();
        Self { path: format!("/api/{resource}"), revision: list.metadata.resource_version.unwrap() }
    }

    fn apply(self, client: Client) -> Client {
        let send = move |mut request: http::Request<kube::client::Body>| {
            let (client, Self { path, revision }) = (client.clone(), self.clone());
            async move {
                if request.uri().path() == path {
                    if request.uri().query().is_some_and(|query| query.contains("watch=")) {
                        std::future::pending::<()>().await;
                    }
                    let past =
                        format!("{path}?resourceVersion={revision}&resourceVersionMatch=Exact");
                    *request.uri_mut() = past.parse().unwrap();
                }
                client.send(request).await
            }
        };
        Client::new(tower::service_fn(send), "default")
    }
}

/// A client that reports the path of each request once it is answered.
fn reporting(client: Client, answered: UnboundedSender<String>) -> Client {
    let send = move |request: http::Request<kube::client::Body>| {
        let (client, answered) = (client.clone(), answered.clone());
        async move {
            let path = request.uri().path().to_owned();
            let response = client.send(request).await;
            let _ = answered.send(path);
            response
        }
    };
    Client::new(tower::service_fn(send), "default")
}

/// Returns the paths of the provisioner's own requests, and a guard that stops it.
fn provision(
    cluster: &Cluster,
    freeze: Freeze,
    directory: &Path,
) -> (UnboundedReceiver<String>, DropGuard) {
    let (answered, requests) = mpsc::unbounded_channel();
    let connector = cluster.connector.clone();
    let mut config = Config::new(Arc::new(move |identity: Identity| {
        match identity.user == "system:kube-controller-manager" {
            true => freeze.clone().apply(connector(identity)),
            false => reporting(connector(identity), answered.clone()),
        }
    }));
    config.disabled = controller_manager::unselected(&["local-path".to_owned()]).unwrap();
    config.local_volumes = Some(LocalVolumes {
        node: "paused".to_owned(),
        has_node: true,
        directory: directory.to_owned(),
        serves_local_path: false,
        substitutes_local_path: false,
        local_path_dir: None,
    });
    let cancel = CancellationToken::new();
    tokio::spawn(controller_manager::run(config, cancel.clone()));
    (requests, cancel.drop_guard())
}

fn step_key(volume: &str) -> String {
    format!("local-volumes.coracle.io/{volume}")
}

fn step<'a>(node: &'a Value, volume: &str) -> &'a Value {
    &node["metadata"]["annotations"][step_key(volume)]
}

async fn create_node(cluster: &Cluster, annotations: Value) {
    let mut node = bare("Node", "holder");
    node["metadata"]["annotations"] = annotations;
    cluster.create(node).await;
}

async fn create_volume(cluster: &Cluster, name: &str) {
    let host = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": ["holder"]});
    let mut volume = bare("PersistentVolume", name);
    volume["spec"] = json!({
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "1Gi"},
        "hostPath": {"path": format!("/volumes/{name}")},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [host]}]}},
    });
    cluster.create(volume).await;
}

/// Creates a claim, and returns the name that its volume would get.
async fn create_claim(cluster: &Cluster) -> String {
    format!("{PREFIX}{}", cluster.create(claim("new")).await.uid().unwrap())
}

#[tokio::test]
async fn a_deleted_volume_stays_in_the_bin() {
    let cluster = Cluster::start().await;
    create_volume(&cluster, "pvc-deleted").await;
    create_volume(&cluster, "pvc-returned").await;
    let freeze = Freeze::now(&cluster, VOLUMES).await;
    cluster.delete(VOLUMES, "pvc-deleted", &DeleteParams::default()).await;
    cluster.until(VOLUMES, "pvc-deleted", "its end", Value::is_null).await;
    let binned = json!({"until": i32::MAX, "bytes": 1});
    create_node(&cluster, json!({BIN: json!({"pvc-deleted": binned}).to_string()})).await;

    let directory = tempfile::tempdir().unwrap();
    let (mut requests, _running) = provision(&cluster, freeze, directory.path());
    let first = requests.recv().await.unwrap();
    assert_eq!(first, "/api/v1/persistentvolumes/pvc-deleted");

    let both = json!({"pvc-deleted": binned, "pvc-returned": binned}).to_string();
    cluster.merge(NODES, "holder", json!({"metadata": {"annotations": {BIN: both}}})).await;
    let is_ordered = |node: &Value| step(node, "pvc-returned") == "create";
    let node = cluster.until(NODES, "holder", "the order for the other volume", is_ordered).await;
    assert!(step(&node, "pvc-deleted").is_null(), "{node}");
}

#[tokio::test]
async fn a_new_claim_keeps_its_directory_on_another_node() {
    let cluster = Cluster::start().await;
    let freeze = Freeze::now(&cluster, CLAIMS).await;
    let claimed = create_claim(&cluster).await;
    create_node(&cluster, json!({step_key(&claimed): "created", step_key("pvc-left"): "created"}))
        .await;

    let directory = tempfile::tempdir().unwrap();
    let _running = provision(&cluster, freeze, directory.path());
    let is_ordered = |node: &Value| step(node, "pvc-left") == "delete";
    let node = cluster.until(NODES, "holder", "the order for the other volume", is_ordered).await;
    assert_eq!(step(&node, &claimed), "created");
}

#[tokio::test]
async fn a_new_claim_keeps_its_directory_on_this_host() {
    let cluster = Cluster::start().await;
    let freeze = Freeze::now(&cluster, CLAIMS).await;
    let data_dir = tempfile::tempdir().unwrap();
    let directory = data_dir.path().join("volumes");
    let claimed = directory.join(create_claim(&cluster).await);
    let left = directory.join("pvc-left");
    for path in [&claimed, &left] {
        std::fs::create_dir_all(path).unwrap();
    }

    let _running = provision(&cluster, freeze, &directory);
    // The sweep shares this thread, so it removes all its directories between two looks.
    let is_swept = || async { if left.exists() { Err(Value::Null) } else { Ok(()) } };
    cluster.eventually("the removal of the other directory", is_swept).await;
    assert!(claimed.exists());
}

/// Creates a volume of the provisioner's own host that is due for deletion, with a file in its directory.
async fn create_released_volume(cluster: &Cluster, directory: &Path, name: &str) {
    let path = directory.join(name);
    std::fs::create_dir(&path).unwrap();
    std::fs::write(path.join("file"), "data").unwrap();
    let mut volume = bare("PersistentVolume", name);
    volume["metadata"]["annotations"] = json!({"pv.kubernetes.io/provisioned-by": PROVISIONER});
    volume["spec"] = json!({
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "1Gi"},
        "claimRef": {"namespace": "default", "name": "gone", "uid": "gone"},
        "hostPath": {"path": path},
        "persistentVolumeReclaimPolicy": "Delete",
    });
    cluster.create(volume).await;
    cluster.until(VOLUMES, name, "its release", |it| it["status"]["phase"] == "Released").await;
}

#[tokio::test]
async fn a_volume_that_was_set_to_retain_keeps_its_data() {
    let cluster = Cluster::start().await;
    let directory = tempfile::tempdir().unwrap();
    for name in ["pvc-kept", "pvc-left"] {
        create_released_volume(&cluster, directory.path(), name).await;
    }
    let freeze = Freeze::now(&cluster, VOLUMES).await;
    let retain = json!({"spec": {"persistentVolumeReclaimPolicy": "Retain"}});
    cluster.merge(VOLUMES, "pvc-kept", retain).await;

    let (mut requests, _running) = provision(&cluster, freeze, directory.path());
    while requests.recv().await.unwrap() != "/api/v1/persistentvolumes/pvc-kept" {}
    cluster.until(VOLUMES, "pvc-left", "the end of the other volume", Value::is_null).await;
    assert!(!directory.path().join("pvc-left").exists());
    assert!(directory.path().join("pvc-kept/file").exists());
}
