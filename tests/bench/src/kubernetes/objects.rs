//! Bodies of the benchmark's requests.

use bytes::Bytes;
use serde_json::{Map, Value, json};

/// Fields of a custom resource, each with a CEL rule.
const RULES: usize = 10;

fn body(object: &Value) -> Bytes {
    object.to_string().into()
}

/// A ConfigMap of 1 KiB.
pub fn config_map(name: &str, version: usize) -> Bytes {
    body(&json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name},
        "data": {"k": format!("{version:01024}")},
    }))
}

pub fn service_account() -> Bytes {
    body(&json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "bench"}}))
}

/// A pod that no scheduler takes. A tenth of them have the same label.
pub fn pod(number: usize) -> Bytes {
    body(&json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": format!("p{number}"), "labels": {"shard": (number % 10).to_string()}},
        "spec": {"schedulerName": "none", "serviceAccountName": "bench", "containers": [{
            "name": "web", "image": "web:1", "ports": [{"containerPort": 8080}],
            "env": [{"name": "MODE", "value": "bench"}],
            "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}},
        }]},
    }))
}

fn fields(value: &Value) -> Map<String, Value> {
    (0..RULES).map(|field| (format!("f{field}"), value.clone())).collect()
}

/// The definition of `widgets` in a group of its own.
pub fn definition(group: usize) -> Bytes {
    let field = json!({"type": "string", "maxLength": 64,
        "x-kubernetes-validations": [{"rule": "self.startsWith('a') && size(self) > 2"}]});
    let spec = json!({"type": "object", "properties": fields(&field)});
    body(&json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("widgets.g{group}.example.com")},
        "spec": {
            "group": format!("g{group}.example.com"), "scope": "Cluster",
            "names": {"plural": "widgets", "kind": "Widget"},
            "versions": [{"name": "v1", "served": true, "storage": true,
                "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}}],
        },
    }))
}

pub fn widget(number: usize) -> Bytes {
    body(&json!({
        "apiVersion": "g0.example.com/v1", "kind": "Widget", "metadata": {"name": format!("w{number}")},
        "spec": fields(&json!("abc")),
    }))
}
