//! Tests that count the requests of controllers, which must not read what a change does not touch.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use kube::Client;
use kube::api::DeleteParams;
use objects::Identity;
use serde_json::{Value, json};

use crate::harness::{Cluster, bare, pod};

/// The paths of one controller's requests.
#[derive(Clone, Default)]
struct Requests(Arc<Mutex<Vec<String>>>);

impl Requests {
    fn count(&self, suffix: &str) -> usize {
        self.0.lock().unwrap().iter().filter(|path| path.ends_with(suffix)).count()
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Server {
    Coracle,
    WithoutInventory,
    /// Its first inventory is empty.
    LateObjects,
    /// Serves ConfigMaps to lists and watches, but no longer to a read of `owner`.
    WithdrawnVersion,
}

async fn start_recording(account: &'static str, server: Server) -> (Cluster, Requests) {
    let requests = Requests::default();
    let recorded = requests.clone();
    let cluster = Cluster::start_from(|config| {
        config.timings.namespace_deletion_delay = Duration::ZERO;
        config.timings.discovery_interval = Duration::from_secs(3600);
        let connector = config.connector.clone();
        config.connector = Arc::new(move |identity: Identity| {
            if identity.user.ends_with(account) {
                recording(connector(identity), recorded.clone(), server)
            } else {
                connector(identity)
            }
        });
    });
    (cluster.await, requests)
}

fn recording(client: Client, requests: Requests, server: Server) -> Client {
    let send = move |mut request: http::Request<kube::client::Body>| {
        let path = request.uri().path().to_owned();
        if server == Server::WithoutInventory && path.contains("inventory") {
            *request.uri_mut() = path.replace("inventory", "unknown").parse().unwrap();
        }
        if server == Server::LateObjects
            && requests.count("/resources") == 0
            && path.ends_with("/resources")
        {
            *request.uri_mut() = path.replace("team", "empty").parse().unwrap();
        }
        if server == Server::WithdrawnVersion && path.ends_with("/owner") {
            *request.uri_mut() = path.replace("/api/", "/apis/example.com/").parse().unwrap();
        }
        requests.0.lock().unwrap().push(path);
        let client = client.clone();
        async move { client.send(request).await }
    };
    Client::new(tower::service_fn(send), "default")
}

async fn define_widgets(cluster: &Cluster) {
    let definition = json!({"metadata": {"name": "widgets.example.com"}, "spec": {
        "group": "example.com", "scope": "Namespaced",
        "names": {"kind": "Widget", "plural": "widgets"},
        "versions": [{"name": "v1", "served": true, "storage": true,
            "schema": {"openAPIV3Schema": {"type": "object"}}}]}});
    let request = http::Request::post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions")
        .header(http::header::CONTENT_TYPE, "application/json")
        .body(definition.to_string().into_bytes());
    cluster.client.request_text(request.unwrap()).await.unwrap();
    let is_served = || async {
        let listed = cluster.api(WIDGETS).list(&Default::default()).await;
        listed.map(drop).map_err(|error| json!(error.to_string()))
    };
    cluster.eventually("the new kind", is_served).await;
}

const WIDGETS: &str = "example.com/v1/widgets";

fn widget(metadata: Value) -> Value {
    json!({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": metadata})
}

#[tokio::test]
async fn a_quota_follows_its_objects_without_listing_them() {
    const QUOTAS: &str = "v1/resourcequotas";
    const ROUNDS: usize = 8;
    let (cluster, requests) = start_recording(":resourcequota-controller", Server::Coracle).await;
    let uses = async |pods: &str, secrets: &str| {
        let used = json!({"pods": pods, "secrets": secrets});
        cluster.until(QUOTAS, "q", "the usage", |quota| quota["status"]["used"] == used).await;
    };
    cluster.create(pod("earlier", "web")).await;
    let mut quota = bare("ResourceQuota", "q");
    quota["spec"] = json!({"hard": {"pods": "2", "secrets": "1"}});
    cluster.create(quota).await;
    uses("1", "0").await;
    for round in 0..ROUNDS {
        let name = format!("n{round}");
        cluster.create(pod(&name, "web")).await;
        cluster.create(bare("Secret", &name)).await;
        cluster.until("v1/pods", &name, "a start", |pod| pod["status"]["phase"] == "Running").await;
        cluster.merge_status("v1/pods", &name, json!({"status": {"phase": "Succeeded"}})).await;
        cluster.delete("v1/secrets", &name, &DeleteParams::default()).await;
        uses("1", "0").await;
    }
    assert!(requests.count("/default/pods") < ROUNDS);
    assert!(requests.count("/default/secrets") < ROUNDS);
    // As kube-apiserver leaves it after a create that has failed.
    cluster.merge_status(QUOTAS, "q", json!({"status": {"used": {"secrets": "1"}}})).await;
    uses("1", "0").await;
}

#[tokio::test]
async fn a_new_kind_is_collected_without_a_discovery() {
    let (cluster, requests) = start_recording(":generic-garbage-collector", Server::Coracle).await;
    let orphan = json!({"name": "orphan", "ownerReferences":
        [{"apiVersion": "v1", "kind": "ConfigMap", "name": "gone", "uid": "gone"}]});
    cluster.create(json!({"apiVersion": "v1", "kind": "Secret", "metadata": orphan})).await;
    cluster.until("v1/secrets", "orphan", "the collector's start", Value::is_null).await;
    let discoveries = requests.count("/apis");
    define_widgets(&cluster).await;
    cluster.create(widget(orphan)).await;
    cluster.until(WIDGETS, "orphan", "its collection", Value::is_null).await;
    assert_eq!(requests.count("/apis"), discoveries);
}

#[tokio::test]
async fn a_namespace_is_emptied_with_and_without_the_inventory() {
    for server in [Server::Coracle, Server::WithoutInventory, Server::LateObjects] {
        let (cluster, requests) = start_recording(":namespace-controller", server).await;
        define_widgets(&cluster).await;
        cluster.create(bare("Namespace", "team")).await;
        cluster.create(widget(json!({"name": "w", "namespace": "team"}))).await;
        cluster.delete("v1/namespaces", "team", &DeleteParams::default()).await;
        cluster.until("v1/namespaces", "team", "no namespace", Value::is_null).await;
        assert!(cluster.api_in("team", WIDGETS).get_opt("w").await.unwrap().is_none());
        // Only the namespace `default` has a Service.
        assert_eq!(requests.count("/team/services") > 0, server == Server::WithoutInventory);
    }
}

#[tokio::test]
async fn an_owner_counts_as_gone_only_if_its_version_is_served() {
    let (cluster, requests) =
        start_recording(":generic-garbage-collector", Server::WithdrawnVersion).await;
    let mut dependent = bare("Secret", "dependent");
    dependent["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": "unseen"}]);
    cluster.create(dependent).await;
    let has_retried = || async {
        let reads = requests.count("/owner");
        if reads > 4 { Ok(()) } else { Err(json!(reads)) }
    };
    cluster.eventually("repeated reads of the owner", has_retried).await;
    assert!(!cluster.get("v1/secrets", "dependent").await.is_null());
}
