//! Tests of the controllers behind admission: quotas, budgets, type checking, Service ranges.

use futures::future::join_all;
use kube::api::DeleteParams;
use serde_json::{Value, json};

use crate::harness::{BROKEN, Cluster, condition, name, text, workload};

/// Posts below the namespace `default`, and returns the status code.
async fn post(cluster: &Cluster, path: String, object: Value) -> u16 {
    let request = http::Request::post(format!("/api/v1/namespaces/default/{path}"))
        .header(http::header::CONTENT_TYPE, "application/json")
        .body(object.to_string().into_bytes().into());
    cluster.client.send(request.unwrap()).await.unwrap().status().as_u16()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_holds_against_parallel_creates_and_frees_what_is_deleted() {
    const QUOTAS: &str = "v1/resourcequotas";
    let cluster = Cluster::start().await;
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q"},
        "spec": {"hard": {"secrets": "7", "count/none.example.com": "1"}}});
    cluster.create(quota).await;
    cluster.until(QUOTAS, "q", "a count", |quota| quota["status"]["used"]["secrets"] == "0").await;
    let secret = json!({"metadata": {"generateName": "s-"}});
    let mut codes =
        join_all((0..30).map(|_| post(&cluster, "secrets".into(), secret.clone()))).await;
    codes.sort_unstable();
    assert_eq!(codes, [[201; 7].as_slice(), &[403; 23]].concat());
    let first = name(&cluster.list("v1/secrets").await[0]);
    cluster.delete("v1/secrets", &first, &DeleteParams::default()).await;
    cluster.until(QUOTAS, "q", "room", |quota| quota["status"]["used"]["secrets"] == "6").await;
}

#[tokio::test]
async fn a_budget_lets_one_of_parallel_evictions_through() {
    const BUDGETS: &str = "policy/v1/poddisruptionbudgets";
    let cluster = Cluster::start().await;
    let selector = json!({"matchLabels": {"app": "web"}});
    cluster.create(workload("ReplicaSet", 3, "hello")).await;
    let budget = json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
        "metadata": {"name": "b"}, "spec": {"maxUnavailable": 1, "selector": selector}});
    cluster.create(budget).await;
    cluster.until(BUDGETS, "b", "room", |budget| budget["status"]["disruptionsAllowed"] == 1).await;
    // A replacement that became ready would refill the budget.
    let broken = json!({"spec": {"template": {"metadata": {"annotations": {BROKEN: "yes"}}}}});
    cluster.merge("apps/v1/replicasets", "web", broken).await;
    cluster
        .until("apps/v1/replicasets", "web", "the change", |set| {
            set["status"]["observedGeneration"] == 2
        })
        .await;
    let pods = cluster.list("v1/pods").await;
    let evictions = pods.iter().map(name).map(|pod| {
        post(&cluster, format!("pods/{pod}/eviction"), json!({"metadata": {"name": pod}}))
    });
    let mut codes = join_all(evictions).await;
    codes.sort_unstable();
    assert_eq!(codes, [201, 429, 429]);
    let is_confirmed = |budget: &Value| {
        budget["status"]["currentHealthy"] == 2 && budget["status"]["disruptedPods"].is_null()
    };
    cluster.until(BUDGETS, "b", "a confirmed eviction", is_confirmed).await;
}

#[tokio::test]
async fn a_policy_is_checked_against_the_kinds_that_it_matches() {
    const POLICIES: &str = "admissionregistration.k8s.io/v1/validatingadmissionpolicies";
    let cluster = Cluster::start().await;
    let policy = json!({"apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingAdmissionPolicy", "metadata": {"name": "p"},
        "spec": {"validations": [{"expression": "object.spec.replicas > 1"}],
            "matchConstraints": {"resourceRules": [{"operations": ["*"], "apiGroups": ["apps"],
                "apiVersions": ["v1"], "resources": ["deployments", "daemonsets"]}]}}});
    cluster.create(policy).await;
    cluster
        .until(POLICIES, "p", "a check", |policy| policy["status"]["observedGeneration"] == 1)
        .await;
    let checked = &cluster.get(POLICIES, "p").await["status"]["typeChecking"];
    assert_eq!(
        text(&checked["expressionWarnings"][0]["warning"]),
        "apps/v1, Kind=DaemonSet: ERROR: <input>:1:12: undefined field 'replicas'\n \
         | object.spec.replicas > 1\n | ...........^\n"
    );
}

#[tokio::test]
async fn a_further_range_serves_addresses_and_stays_while_they_are_used() {
    const RANGES: &str = "networking.k8s.io/v1/servicecidrs";
    let cluster = Cluster::start().await;
    let service = |name: &str, address: &str| {
        let service = json!({"metadata": {"name": name},
            "spec": {"clusterIP": address, "ports": [{"port": 80}]}});
        post(&cluster, "services".into(), service)
    };
    assert_eq!(service("a", "172.30.0.5").await, 422);
    let range = json!({"apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR",
        "metadata": {"name": "more"}, "spec": {"cidrs": ["172.30.0.0/24"]}});
    cluster.create(range).await;
    cluster.until(RANGES, "more", "readiness", |range| condition(range, "Ready").0 == "True").await;
    assert_eq!(service("a", "172.30.0.5").await, 201);
    cluster.delete(RANGES, "more", &DeleteParams::default()).await;
    cluster.until(RANGES, "more", "a hold", |range| condition(range, "Ready").0 == "False").await;
    assert_eq!(service("b", "172.30.0.6").await, 422);
    cluster.delete("v1/services", "a", &DeleteParams::default()).await;
    cluster.until(RANGES, "more", "no range", Value::is_null).await;
}
