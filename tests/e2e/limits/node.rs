//! Valid pods and a network policy that ask a real node for far more than their own size. Needs root.

use serde_json::{Value, json};
use tests::{Cluster, Proxy, Up, eventually, until};

use super::{CONFIG_MAPS, MAX_PEAK_KIB, PODS, expect, many, peak_kib, post, text};

const VARIABLES: &str = "variables and arguments are over the limit";
const FILES: &str = "projected volumes are over the limit";
/// With the large value, this makes a gigabyte.
const COPIES: usize = 1000;

/// A pod's name, its container's fields, its volumes, and a part of the event that ends its start.
type Case = (&'static str, Value, Value, &'static str);

fn variables() -> Vec<Case> {
    let large =
        json!({"name": "A", "valueFrom": {"configMapKeyRef": {"name": "large", "key": "k"}}});
    let doubling =
        many(31, |at| json!({"name": "A", "value": if at == 0 { "a" } else { "$(A)$(A)" }}));
    let prefixed =
        many(COPIES, |at| json!({"prefix": format!("P{at}"), "configMapRef": {"name": "large"}}));
    let absent =
        many(20_000, |at| json!({"configMapRef": {"name": format!("m{at}"), "optional": true}}));
    let repeated = "$(A)".repeat(COPIES);
    let mount = json!({"name": "v", "mountPath": "/v", "subPathExpr": "$(A)".repeat(100)});
    let empty = json!([{"name": "v", "emptyDir": {}}]);
    vec![
        ("doubling", json!({"env": doubling}), json!([]), VARIABLES),
        ("prefixed", json!({"envFrom": prefixed}), json!([]), VARIABLES),
        ("arguments", json!({"env": [large], "args": [repeated]}), json!([]), VARIABLES),
        ("watches", json!({"envFrom": absent}), json!([]), "over the limit of 1024"),
        ("sub-path", json!({"env": [large], "volumeMounts": [mount]}), empty, "limit of 4096"),
        ("unclosed", json!({"args": ["$(".repeat(500_000)]}), json!([]), "Created"),
    ]
}

fn files() -> Vec<Case> {
    let mounts = |count| {
        let all =
            many(count, |at| json!({"name": format!("v{at}"), "mountPath": format!("/v{at}")}));
        json!({"volumeMounts": all})
    };
    let items = many(COPIES, |at| json!({"key": "k", "path": format!("f{at}")}));
    let field = json!({"fieldPath": "metadata.annotations"});
    let fields = many(10 * COPIES, |at| json!({"path": format!("f{at}"), "fieldRef": field}));
    let deep = many(
        400,
        |at| json!({"path": format!("{at}{}", "/d".repeat(1000)), "fieldRef": {"fieldPath": "metadata.name"}}),
    );
    let volumes =
        many(COPIES, |at| json!({"name": format!("v{at}"), "configMap": {"name": "large"}}));
    let one = |source: &str, content: Value| json!([{"name": "v0", source: content}]);
    vec![
        ("items", mounts(1), one("configMap", json!({"name": "large", "items": items})), FILES),
        ("fields", mounts(1), one("downwardAPI", json!({"items": fields})), FILES),
        ("directories", mounts(1), one("downwardAPI", json!({"items": deep})), FILES),
        ("volumes", mounts(COPIES), volumes, FILES),
    ]
}

fn pod(name: &str, mut container: Value, volumes: &Value) -> Value {
    container["name"] = json!("c");
    container["image"] = json!("coracle/hello:1");
    json!({"metadata": {"name": name, "annotations": {"a": text(100_000)}},
        "spec": {"containers": [container], "volumes": volumes, "restartPolicy": "Never"}})
}

fn await_event(cluster: &Cluster, name: &str, part: &str) {
    let about = format!("--field-selector=involvedObject.name={name}");
    let texts = "-o=jsonpath={range .items[*]}{.reason} {.message}{end}";
    until(&format!("{part:?} about {name}"), || {
        let events = cluster.kubectl(&["get", "events", &about, texts]).ok();
        if events.contains(part) { Ok(()) } else { Err(format!("{events:.2000}")) }
    });
}

/// Nine million pairs of a peer and a port.
fn policy() -> Value {
    let peers =
        many(3000, |at| json!({"ipBlock": {"cidr": format!("10.{}.{}.0/24", at / 256, at % 256)}}));
    let ports = many(3000, |at| json!({"port": at + 1}));
    json!({"metadata": {"name": "pairs"},
        "spec": {"podSelector": {}, "ingress": [{"from": peers, "ports": ports}]}})
}

/// Each port costs 6,016.
fn service() -> Value {
    let ranges = many(3000, |at| json!(format!("10.{}.{}.0/24", at / 256, at % 256)));
    let ports = many(100, |at| json!({"name": format!("p{at}"), "port": at + 1}));
    json!({"metadata": {"name": "ranges"}, "spec": {"type": "LoadBalancer", "ports": ports,
        "allocateLoadBalancerNodePorts": false, "loadBalancerSourceRanges": ranges}})
}

#[test]
fn pods_that_multiply_their_input_leave_a_real_node_in_bounded_memory() {
    let mut cluster = Up::containers().start();
    let proxy = Proxy::start(&cluster);
    let large = json!({"metadata": {"name": "large"}, "data": {"k": text(1_000_000)}});
    expect(&proxy, &post(CONFIG_MAPS, large), 201, "");
    eventually("an account", || cluster.kubectl(&["get", "serviceaccount/default"]).succeeded());
    for (name, container, volumes, part) in [variables(), files()].concat() {
        expect(&proxy, &post(PODS, pod(name, container, &volumes)), 201, "");
        await_event(&cluster, name, part);
    }
    let policies = "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies";
    expect(&proxy, &post(policies, policy()), 201, "");
    await_event(&cluster, "pairs", "TooManyRules");
    let services = "/api/v1/namespaces/default/services";
    expect(&proxy, &post(services, service()), 201, "");
    await_event(&cluster, "ranges", "TooLarge its ports from 84 on are not served");
    drop(proxy);
    // The pods are still there for the next start.
    for name in ["before", "after"] {
        cluster.kubectl(&["run", name, "--image=coracle/hello:1"]).ok();
        cluster.kubectl(&["wait", "--for=condition=Ready", "pod", name, "--timeout=80s"]).ok();
        let peak = peak_kib(&cluster);
        assert!(peak < MAX_PEAK_KIB, "the cluster took {peak} KiB {name} its restart");
        assert!(!cluster.log().contains("panicked"), "{}", cluster.log());
        if name == "before" {
            cluster.kill();
            cluster.restart();
        }
    }
}
