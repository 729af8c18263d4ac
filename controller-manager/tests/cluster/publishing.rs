//! Tests of the controllers that fill in objects: token Secrets, `cluster-info`, aggregated roles, the
//! ranges of Nodes, and an autoscaler's status.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use controller_manager::FOLLOWS_AUTHORITY;
use kube::api::DeleteParams;
use serde_json::{Value, json};

use crate::deployment::deployment;
use crate::harness::{CA, Cluster, bare, condition, text};

#[tokio::test]
async fn a_new_authority_reaches_all_that_carry_it() {
    let (authority, followed) = tokio::sync::watch::channel(CA.to_owned());
    let cluster = Cluster::start_from(|config| config.root_ca = Some(followed)).await;
    cluster.create(bare("ServiceAccount", "robot")).await;
    let mut token = bare("Secret", "token");
    token["metadata"]["annotations"] = json!({"kubernetes.io/service-account.name": "robot"});
    token["type"] = json!("kubernetes.io/service-account-token");
    cluster.create(token).await;
    let mut info = bare("ConfigMap", "cluster-info");
    info["metadata"]["namespace"] = json!("kube-public");
    info["metadata"]["annotations"] = json!({FOLLOWS_AUTHORITY: "true"});
    info["data"] = json!({"kubeconfig": "certificate-authority-data: b2xk"});
    cluster.create(info).await;

    for pem in ["first", "second"] {
        authority.send_replace(pem.to_owned());
        let encoded = STANDARD.encode(pem);
        let is_published = |map: &Value| map["data"]["ca.crt"] == pem;
        cluster.until("v1/configmaps", "kube-root-ca.crt", pem, is_published).await;
        let is_filled = |secret: &Value| {
            secret["data"]["ca.crt"] == encoded && secret["data"]["token"].is_string()
        };
        cluster.until("v1/secrets", "token", pem, is_filled).await;
        let public = || async {
            let map = json!(
                cluster.api_in("kube-public", "v1/configmaps").get("cluster-info").await.unwrap()
            );
            if text(&map["data"]["kubeconfig"]).ends_with(&encoded) { Ok(()) } else { Err(map) }
        };
        cluster.eventually(pem, public).await;
    }
    cluster.delete("v1/serviceaccounts", "robot", &DeleteParams::default()).await;
    cluster.until("v1/secrets", "token", "the Secret to go with its account", Value::is_null).await;
}

#[tokio::test]
async fn roles_are_aggregated_and_nodes_get_ranges() {
    let ranges = "10.1.0.0/16".parse().ok();
    let cluster = Cluster::start_from(|config| _ = config.cluster_cidr.send_replace(ranges)).await;
    let rule = json!({"apiGroups": ["example.com"], "resources": ["things"], "verbs": ["get"]});
    let labels = json!({"rbac.authorization.k8s.io/aggregate-to-view": "true"});
    let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": {"name": "things", "labels": labels}, "rules": [rule]});
    cluster.create(role).await;
    let has_rule = |role: &Value| role["rules"].as_array().is_some_and(|all| all.contains(&rule));
    cluster.until("rbac.authorization.k8s.io/v1/clusterroles", "admin", "the rule", has_rule).await;

    for (name, range) in [("a", "10.1.0.0/24"), ("b", "10.1.1.0/24")] {
        cluster.create(bare("Node", name)).await;
        cluster.until("v1/nodes", name, range, |node| node["spec"]["podCIDR"] == range).await;
    }
}

#[tokio::test]
async fn an_autoscaler_keeps_its_minimum_and_tells_of_missing_metrics() {
    let period = std::time::Duration::from_millis(200);
    let cluster = Cluster::start_from(|config| config.timings.autoscaler_period = period).await;
    cluster.create(deployment(1, "hello", json!({}))).await;
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
    let autoscaler = json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web"}, "spec": {"scaleTargetRef": target, "minReplicas": 2, "maxReplicas": 3}});
    cluster.create(autoscaler).await;
    let lacks_metrics =
        |hpa: &Value| condition(hpa, "ScalingActive").1 == "FailedGetResourceMetric";
    cluster
        .until("autoscaling/v2/horizontalpodautoscalers", "web", "the cause", lacks_metrics)
        .await;
    assert_eq!(cluster.get("apps/v1/deployments", "web").await["spec"]["replicas"], 2);
}
