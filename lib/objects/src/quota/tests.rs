use jiff::Timestamp;
use serde_json::{Value, json};

use super::*;

fn pod(cpu: &str) -> Value {
    json!({"spec": {"containers": [{"name": "c", "resources": {"requests": {"cpu": cpu}}}]}})
}

#[test]
fn objects_are_counted_by_their_kind() {
    let with = |patch: Value| crate::patch::merge(&pod("1"), &patch);
    let shrinking = json!({"status": {"containerStatuses": [
        {"name": "c", "resources": {"requests": {"cpu": "2"}}}]}});
    let done = with(json!({"status": {"phase": "Succeeded"}}));
    let lost = with(json!({"metadata": {"deletionTimestamp": "1969-01-01T00:00:00Z"}}));
    let balancer = json!({"spec": {"type": "LoadBalancer", "allocateLoadBalancerNodePorts": false,
        "ports": [{"port": 1}, {"port": 2, "nodePort": 30002}]}});
    let volume = json!({"spec": {"storageClassName": "gold",
        "resources": {"requests": {"storage": "2Gi"}}}});
    let devices = json!({"spec": {"devices": {"requests": [
        {"exactly": {"deviceClassName": "gpu", "count": 1}},
        {"firstAvailable": [{"deviceClassName": "gpu", "count": 2},
            {"deviceClassName": "gpu", "allocationMode": "All"}]}]}}});
    for (limit, object, wanted) in [
        ("cpu", with(json!({"spec": {"overhead": {"cpu": "100m"}}})), Some("1100m")),
        ("requests.cpu", with(shrinking), Some("2")),
        ("pods", done.clone(), None),
        ("count/pods", done, Some("1")),
        ("pods", lost, None),
        ("services.nodeports", balancer, Some("1")),
        ("gold.storageclass.storage.k8s.io/requests.storage", volume, Some("2Gi")),
        ("gpu.deviceclass.resource.k8s.io/devices", devices, Some("33")),
        ("count/widgets.example.com", Value::Null, Some("1")),
    ] {
        let used = usage(counted_resource(limit).unwrap(), &object, Timestamp::UNIX_EPOCH);
        assert_eq!(used.get(limit).map(ToString::to_string).as_deref(), wanted, "{limit}");
    }
}

#[test]
fn only_growth_is_charged() {
    let quota = json!({"metadata": {"name": "q"},
        "status": {"hard": {"cpu": "2", "secrets": "0"}, "used": {"cpu": "1"}}});
    let open = json!({"spec": {"containers": [{"name": "b"}], "initContainers": [{"name": "a"}]}});
    for (resource, object, old, wanted) in [
        ("pods", pod("1"), None, "2"),
        ("pods", pod("1500m"), Some(pod("1")), "1500m"),
        ("pods", pod("500m"), Some(pod("1")), ""),
        (
            "pods",
            pod("2"),
            None,
            "exceeded quota: q, requested: cpu=2, used: cpu=1, limited: cpu=2",
        ),
        ("pods", open, None, "failed quota: q: must specify cpu for: a,b"),
        ("secrets", json!({}), None, "status unknown for quota: q, resources: secrets"),
        ("configmaps", json!({}), None, ""),
    ] {
        let outcome = match charge(&quota, resource, &object, old.as_ref(), Timestamp::UNIX_EPOCH) {
            Ok(raised) => raised.values().map(ToString::to_string).collect(),
            Err(refusal) => refusal.to_string(),
        };
        assert_eq!(outcome, wanted);
    }
}

#[test]
fn scopes_select_pods() {
    let high = json!({"spec": {"priorityClassName": "high", "activeDeadlineSeconds": 5}});
    for (scope, operator, selects_high) in [
        ("Terminating", "Exists", true),
        ("NotTerminating", "Exists", false),
        ("BestEffort", "Exists", true),
        ("NotBestEffort", "Exists", false),
        ("PriorityClass", "In", true),
        ("PriorityClass", "NotIn", false),
        ("PriorityClass", "DoesNotExist", false),
    ] {
        let quota = json!({"spec": {"scopeSelector": {"matchExpressions": [
            {"scopeName": scope, "operator": operator, "values": ["high"]}]}}});
        assert_eq!(in_scope(&quota, "pods", &high), selects_high, "{scope} {operator}");
        assert_eq!(in_scope(&quota, "pods", &pod("1")), !selects_high, "{scope} {operator}");
    }
}
