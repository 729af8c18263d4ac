//! Tests of panics and extreme times, which must not stop the controllers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::task::catch_panic;
use controller_manager::Config;
use kube::Client;
use objects::Identity;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::deployment::deployment;
use crate::harness::{Cluster, condition};

const DEPLOYMENTS: &str = "apps/v1/deployments";

fn has_ready(count: i32) -> impl Fn(&Value) -> bool {
    move |deployment| deployment["status"]["readyReplicas"] == count
}

#[tokio::test]
async fn a_deployment_that_last_progressed_in_the_year_9999_goes_on() {
    let cluster = Cluster::start().await;
    let limits = json!({"minReadySeconds": i32::MAX - 2, "progressDeadlineSeconds": i32::MAX - 1});
    cluster.create(deployment(1, "hello", limits)).await;
    cluster.until(DEPLOYMENTS, "web", "one Pod", has_ready(1)).await;
    for (time, count) in [("9999-12-30T00:00:00Z", 2), ("9999-12-30T22:00:00Z", 3)] {
        let progress = json!({"type": "Progressing", "status": "True", "reason": "ReplicaSetUpdated",
            "lastUpdateTime": time, "lastTransitionTime": time});
        cluster
            .merge_status(DEPLOYMENTS, "web", json!({"status": {"conditions": [progress]}}))
            .await;
        cluster.merge(DEPLOYMENTS, "web", json!({"spec": {"replicas": count}})).await;
        let grown = cluster.until(DEPLOYMENTS, "web", "a further Pod", has_ready(count)).await;
        assert_eq!(condition(&grown, "Progressing").0, "True");
    }
}

/// A client that panics in the caller of its next request, once it is armed.
fn faulty(client: Client, is_armed: Arc<AtomicBool>) -> Client {
    let send = move |request: http::Request<kube::client::Body>| {
        let (client, is_armed) = (client.clone(), is_armed.clone());
        async move {
            assert!(!is_armed.swap(false, Ordering::Relaxed), "an injected panic");
            client.send(request).await
        }
    };
    Client::new(tower::service_fn(send), "default")
}

#[tokio::test]
async fn a_reconcile_that_panics_is_tried_again() {
    let is_armed = Arc::new(AtomicBool::new(true));
    let cluster = Cluster::start_from(|config| {
        let (connector, is_armed) = (config.connector.clone(), is_armed.clone());
        config.connector = Arc::new(move |identity: Identity| {
            match identity.user.ends_with(":deployment-controller") {
                true => faulty(connector(identity), is_armed.clone()),
                false => connector(identity),
            }
        });
    })
    .await;
    cluster.create(deployment(1, "hello", json!({}))).await;
    cluster.until(DEPLOYMENTS, "web", "one Pod", has_ready(1)).await;
    assert!(!is_armed.load(Ordering::Relaxed));
}

#[tokio::test]
async fn a_task_that_panics_ends_the_run_and_another_takes_over() {
    let cluster = Cluster::start_from(|config| config.disabled = vec!["deployment"]).await;
    cluster.create(deployment(1, "hello", json!({}))).await;
    let mut config = Config::new(cluster.connector.clone());
    config.disabled = controller_manager::unselected(&["deployment".to_owned()]).unwrap();

    let (mut faulty, connector) = (config.clone(), cluster.connector.clone());
    faulty.connector = Arc::new(move |identity: Identity| {
        assert!(!identity.user.ends_with(":deployment-controller"), "an injected panic");
        connector(identity)
    });
    let cancel = CancellationToken::new();
    let ended = catch_panic(controller_manager::run(faulty, cancel.clone())).await;
    assert_eq!(ended.unwrap_err().0, "an injected panic");

    let again = tokio::spawn(controller_manager::run(config, cancel.clone()));
    cluster.until(DEPLOYMENTS, "web", "one Pod", has_ready(1)).await;
    cancel.cancel();
    again.await.unwrap();
}
