//! The objects that the Ingress and the load balancer of `coracle up` read beside their own.

use serde_json::json;
use tests::{Cluster, Up, coracle, eventually, run, until};

use crate::services::{answered_by, curl_finds, event, kubectl, pod};

const LOGIN: &str = "--annotation=nginx.ingress.kubernetes.io/auth-type=basic \
    --annotation=nginx.ingress.kubernetes.io/auth-secret=users";
const USER: &str = "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=";

pub fn status_says(cluster: &Cluster, words: &str) {
    until(words, || {
        let shown = run(coracle().args(["status", "--data-dir"]).arg(&cluster.data_dir), "").stdout;
        if shown.contains(words) { Ok(()) } else { Err(shown) }
    });
}

#[test]
fn status_shows_a_refusal_for_as_long_as_it_lasts() {
    let mut cluster = Up::containers().on_all_addresses().arg("--ingress").start();
    pod(&cluster, "a");
    kubectl(&cluster, "expose pod a --port=8080");
    kubectl(&cluster, "create secret generic users --from-literal=wrong=1");
    kubectl(&cluster, &format!("create ingress a --rule=a.test/*=a:8080 {LOGIN}"));
    status_says(&cluster, "has no key auth");
    kubectl(&cluster, r#"patch secret users -p {"stringData":{"wrong":"2"}}"#);
    status_says(&cluster, "has no key auth");

    let refused = cluster.kubectl(&["get", "ingress/a", "-o", "json"]).json();
    let mend = json!({"stringData": {"auth": USER}});
    kubectl(&cluster, &format!("patch secret users -p {mend}"));
    status_says(&cluster, "No problems");

    // The next proxy finds the status of one that has missed the end of the fault.
    let outdated = json!({"status": refused["status"]}).to_string();
    cluster
        .kubectl(&[
            "patch",
            "ingress/a",
            "--subresource=status",
            "--type=merge",
            "-p",
            outdated.as_str(),
        ])
        .ok();
    cluster.kill();
    cluster.restart();
    status_says(&cluster, "No problems");
    cluster.stop();
}

#[test]
fn secrets_classes_and_aliases_are_followed_and_an_address_is_shared() {
    let mut cluster = Up::containers()
        .on_all_addresses()
        .arg("--ingress")
        .arg("--load-balancer-pool=198.51.100.240")
        .start();
    for (name, port) in [("a", 81), ("b", 82)] {
        pod(&cluster, name);
        let ports = format!("--port={port} --target-port=8080");
        kubectl(&cluster, &format!("expose pod {name} {ports} --type=LoadBalancer"));
        kubectl(&cluster, &format!("annotate service {name} metallb.io/allow-shared-ip=k"));
    }
    answered_by("198.51.100.240:81", &["a"]);
    answered_by("198.51.100.240:82", &["b"]);

    kubectl(&cluster, "create service externalname to --external-name=a.default.svc.cluster.local");
    kubectl(&cluster, &format!("create ingress a --class=other --rule=a.test/*=to:81 {LOGIN}"));
    event(&cluster, "there is no IngressClass \"other\"");
    let class = json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "IngressClass",
        "metadata": {"name": "other"},
        "spec": {"controller": "coracle.local/ingress"},
    });
    cluster.kubectl_with(&["apply", "-f", "-"], &class.to_string()).ok();
    event(&cluster, "Secret \"users\" is missing");

    let ann = "-u ann:secret -H Host:a.test 127.0.0.1";
    kubectl(&cluster, &format!("create secret generic users --from-literal=auth={USER}"));
    curl_finds("hello from a", ann);
    curl_finds("HTTP/1.1 401", "-H Host:a.test 127.0.0.1");
    kubectl(&cluster, "delete secret users");
    curl_finds("HTTP/1.1 403", ann);
    cluster.stop();
}

#[test]
fn an_add_on_that_is_off_names_its_flag() {
    let mut cluster = Up::containers().start();
    kubectl(&cluster, "create service loadbalancer a --tcp=80");
    kubectl(&cluster, "create ingress a --rule=a.test/*=a:80");
    event(&cluster, "--ingress");
    event(&cluster, "--load-balancer-pool");
    cluster.stop();
}

#[test]
fn a_guard_of_another_controller_closes_its_route_until_it_is_deleted() {
    let definitions = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/gateway/definitions.yaml");
    let mut cluster = Up::containers()
        .on_all_addresses()
        .arg("--gateway")
        .arg(format!("--gateway-definitions={definitions}"))
        .start();
    let create = |object: serde_json::Value| {
        let text = object.to_string();
        eventually(&text, || cluster.kubectl_with(&["apply", "-f", "-"], &text).succeeded());
    };
    // Any of them that the proxy may not list would keep it from following the routes.
    for http_ports::GuardKind { group, kind, plural, .. } in &http_ports::GUARD_KINDS {
        let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
        let version = json!({"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}});
        create(json!({
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": format!("{plural}.{group}")},
            "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": [version]},
        }));
    }
    pod(&cluster, "a");
    kubectl(&cluster, "expose pod a --port=8080");
    let listener = json!({"name": "http", "port": 80, "protocol": "HTTP"});
    let rule = json!({"backendRefs": [{"name": "a", "port": 8080}]});
    for (kind, spec) in [
        ("Gateway", json!({"gatewayClassName": "coracle", "listeners": [listener]})),
        ("HTTPRoute", json!({"parentRefs": [{"name": "web"}], "rules": [rule]})),
    ] {
        create(
            json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": kind, "metadata": {"name": "web"}, "spec": spec}),
        );
    }
    curl_finds("hello from a", "127.0.0.1");

    create(json!({
        "apiVersion": "gateway.envoyproxy.io/v1",
        "kind": "SecurityPolicy",
        "metadata": {"name": "login"},
        "spec": {"targetRefs": [{"kind": "Gateway", "name": "web"}], "basicAuth": {}},
    }));
    curl_finds("HTTP/1.1 500", "127.0.0.1");
    status_says(&cluster, "SecurityPolicy default/login");
    kubectl(&cluster, "delete securitypolicy login");
    curl_finds("hello from a", "127.0.0.1");
    cluster.stop();
}
