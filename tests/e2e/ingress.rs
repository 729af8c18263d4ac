//! The objects that the Ingress and the load balancer of `coracle up` read beside their own.

use serde_json::json;
use tests::Up;

use crate::services::{answered_by, curl_finds, event, kubectl, pod};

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
    let login = "--annotation=nginx.ingress.kubernetes.io/auth-type=basic \
        --annotation=nginx.ingress.kubernetes.io/auth-secret=users";
    kubectl(&cluster, &format!("create ingress a --class=other --rule=a.test/*=to:81 {login}"));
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
    let users = "--from-literal=auth=ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=";
    kubectl(&cluster, &format!("create secret generic users {users}"));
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
