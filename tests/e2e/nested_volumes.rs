//! Volumes inside ConfigMap and Secret volumes, as charts mount them. Needs root.

use serde_json::{Value, json};
use tests::{Up, eventually};

use super::streams::sh;

#[test]
fn volumes_inside_a_config_map_survive_its_update() {
    let cluster = Up::containers().start();
    let apply = |kind: &str, field: &str, content: Value| {
        let object =
            json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "p"}, field: content});
        cluster.kubectl_with(&["apply", "-f", "-"], &object.to_string()).ok();
    };
    apply("ConfigMap", "data", json!({"main": "old", "covered": "old"}));
    apply("Secret", "stringData", json!({"key": "secret"}));
    let mounts = json!([
        {"name": "secret", "mountPath": "/app/sources/secret"},
        {"name": "config", "mountPath": "/app"},
        {"name": "scratch", "mountPath": "/app/sources/secret/cache"},
        {"name": "secret", "mountPath": "/app/file", "subPath": "key"},
        {"name": "secret", "mountPath": "/app/covered", "subPath": "key"},
    ]);
    let spec = json!({
        "containers": [{"name": "c", "image": "coracle/hello:1", "volumeMounts": mounts}],
        "volumes": [
            {"name": "config", "configMap": {"name": "p"}},
            {"name": "secret", "secret": {"secretName": "p"}},
            {"name": "scratch", "emptyDir": {}},
        ],
    });
    apply("Pod", "spec", spec);
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod/p", "--timeout=80s"]).ok();
    sh(&cluster, "p", "echo kept >/app/sources/secret/cache/x && ! touch /app/x").ok();

    apply("ConfigMap", "data", json!({"main": "new", "covered": "new"}));
    eventually("the update is there", || sh(&cluster, "p", "cat /app/main").ok() == "new");
    let all = "cd /app; cat file covered sources/secret/key sources/secret/cache/x";
    assert_eq!(sh(&cluster, "p", all).ok(), "secretsecretsecretkept\n");
}
