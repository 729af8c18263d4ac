//! Mistakes that Kubernetes' own message does not name, each beside the cases that only look alike.

use serde_json::json;

use super::shop::{Shop, ago, condition, owner, shop, streak};
use crate::Kind;

#[track_caller]
pub fn mentions(shop: &Shop, words: &str, expected: bool) {
    let problems = shop.problems();
    let found = problems.first().is_some_and(|it| it.message.contains(words));
    assert_eq!(found, expected, "{words}: {problems:#?}");
}

#[test]
fn a_sidecar_holds_up_its_job() {
    for (name, ports, seconds, expected) in [
        ("sql-proxy", json!([]), 90, true),
        ("cache", json!([{"containerPort": 80}]), 90, true),
        ("sql-proxy", json!([]), 5, false),
        ("proxy", json!([]), 90, false),
        ("sidecar-test", json!([]), 90, false),
        ("upload", json!([]), 90, false),
    ] {
        let done = json!({"name": "task", "state": {"terminated": {"exitCode": 0, "finishedAt": ago(seconds)}}});
        let left =
            json!({"name": name, "ready": true, "state": {"running": {"startedAt": ago(600)}}});
        let containers = json!([{"name": "task"}, {"name": name, "ports": ports}]);
        let shop = shop()
            .with(Kind::Job, "j", json!({}))
            .with(Kind::Pod, "j", json!({"metadata": owner(Kind::Job, "j")}))
            .spec(
                Kind::Pod,
                "j",
                json!({"nodeName": "n", "restartPolicy": "Never", "containers": containers}),
            )
            .status(Kind::Pod, "j", json!({"containerStatuses": [done, left]}));
        mentions(&shop, "its Job cannot complete", expected);
    }
}

#[test]
fn a_default_limit_is_below_the_request() {
    for (why, expected) in [("must be less than or equal to cpu limit of 1", true), ("no", false)] {
        let shop = shop().spec(Kind::ReplicaSet, "web", json!({"replicas": 1})).status(
            Kind::ReplicaSet,
            "web",
            condition("ReplicaFailure", "True", why),
        );
        mentions(&shop, "LimitRange", expected);
    }
}

#[test]
fn a_claim_selects_a_volume_of_another_class() {
    for (disk, expected) in [("a", true), ("b", false)] {
        let claim =
            json!({"storageClassName": "local", "selector": {"matchLabels": {"disk": "a"}}});
        let event =
            json!({"type": "Warning", "involvedObject": {"uid": "persistentvolumeclaim shop/c"}});
        let shop = shop()
            .with(Kind::StorageClass, "local", json!({"provisioner": "a.test/local"}))
            .with(Kind::PersistentVolume, "v", json!({"metadata": {"labels": {"disk": disk}}}))
            .status(Kind::PersistentVolume, "v", json!({"phase": "Available"}))
            .spec(Kind::PersistentVolumeClaim, "c", claim)
            .with(Kind::Event, "e", event);
        mentions(&shop, r#"volume v, which has the class "" instead of "local""#, expected);
    }
}

#[test]
fn a_role_almost_grants_the_right() {
    for (account, group, verb, words, expected) in [
        ("default", "batch/v1", "list", r#"needs "batch" in its apiGroups"#, true),
        ("default", "batch", "get", r#"needs "list" in its verbs"#, true),
        ("default", "apps", "get", "needs", false),
        ("reader", "*", "list", "ServiceAccount reader has that right", true),
        ("reader", "batch", "get", "has that right", false),
    ] {
        let rule = json!({"apiGroups": [group], "resources": ["jobs"], "verbs": [verb]});
        let subject = json!({"kind": "ServiceAccount", "name": account});
        let binding = json!({"roleRef": {"kind": "Role", "name": "r"}, "subjects": [subject]});
        let shop = shop()
            .refused(streak(None, &[30, 20, 5]))
            .with(Kind::ServiceAccount, account, json!({}))
            .with(Kind::Role, "r", json!({"rules": [rule]}))
            .with(Kind::RoleBinding, "b", binding);
        mentions(&shop, words, expected);
    }
}

#[test]
fn a_former_pod_repels_its_successor() {
    for (app, expected) in [("web", true), ("db", false)] {
        let term = json!({"labelSelector": {"matchLabels": {"app": app}}});
        let rule = json!({"requiredDuringSchedulingIgnoredDuringExecution": [term]});
        let shop = shop()
            .spec(Kind::Pod, "web", json!({"affinity": {"podAntiAffinity": rule}}))
            .with(Kind::ReplicaSet, "next", json!({"metadata": owner(Kind::Deployment, "web")}))
            .replica("web", "next")
            .with(Kind::Pod, "next", json!({"metadata": owner(Kind::ReplicaSet, "next")}))
            .unscheduled("next", "didn't satisfy existing pods anti-affinity rules.");
        mentions(&shop, "pod web of the former template", expected);
    }
}

#[test]
fn a_binary_secret_is_a_variable() {
    for (why, expected) in [("a variable has a zero byte", true), ("not found", false)] {
        let end =
            json!({"exitCode": 128, "reason": "StartError", "message": why, "finishedAt": ago(4)});
        let state = json!({"waiting": {"reason": "CrashLoopBackOff"}});
        let container = json!({"name": "app", "envFrom": [{"secretRef": {"name": "key"}}]});
        let shop = shop()
            .with(Kind::Secret, "key", json!({}))
            .spec(Kind::Pod, "web", json!({"containers": [container]}))
            .unready(
                "web",
                json!({"restartCount": 3, "state": state, "lastState": {"terminated": end}}),
            );
        mentions(&shop, "binary value in the Secret key", expected);
    }
}

#[test]
fn the_proxy_stands_in_for_an_absent_controller() {
    let pod = |app: &str, node: &str| {
        let metadata = json!({"namespace": "kube-system", "labels": {"k8s-app": app}, "creationTimestamp": ago(1)});
        json!({"metadata": metadata, "spec": {"nodeName": node}, "status": condition("Ready", "True", "")})
    };
    for (namespace, other_pod, proxy_node, words, expected) in [
        ("kube-system", "metrics", "n", "it closes port", false),
        ("elsewhere", "metrics", "n", "app=coracle-ingress", true),
        ("kube-system", "traefik", "n", "app=coracle-ingress", true),
        ("kube-system", "metrics", "m", "it closes port", false),
    ] {
        let peer = json!({"namespaceSelector": {"matchLabels": {"name": namespace}}, "podSelector": {"matchLabels": {"k8s-app": "traefik"}}});
        let shop = shop()
            .with(
                Kind::Namespace,
                "kube-system",
                json!({"metadata": {"labels": {"name": "kube-system"}}}),
            )
            .spec(Kind::Node, "m", json!({"podCIDR": "10.244.3.0/24"}))
            .status(Kind::Node, "m", condition("Ready", "True", ""))
            .with(Kind::Pod, "proxy", pod("coracle-ingress", proxy_node))
            .with(Kind::Pod, "other", pod(other_pod, "n"))
            .policy("web", "Ingress", json!([{"from": [peer]}]));
        mentions(&shop, words, expected);
    }
}

#[test]
fn only_the_status_of_an_ingress_tells_of_a_refusal() {
    let reason = "UnenforcedRestriction";
    let refusal = Some("coracle.io/UnenforcedRestriction: closed: no users");
    for (error, has_event, is_changed, is_refused) in [
        (refusal, false, false, true),
        (refusal, true, true, true),
        (None, true, false, false),
        (Some("example.com/Other: closed"), false, false, false),
    ] {
        let entries = json!([{"ip": "192.0.2.1", "ports": [{"port": 80, "error": error}]}]);
        let mut shop =
            shop().status(Kind::Ingress, "shop", json!({"loadBalancer": {"ingress": entries}}));
        if has_event {
            let object = json!({"involvedObject": {"uid": "ingress shop/shop"}});
            shop = shop.event(60, reason, "403").with(Kind::Event, reason, object);
        }
        if is_changed {
            let change = json!({"kind": "Ingress", "namespace": "shop", "name": "shop", "id": 1, "time": ago(30)});
            shop.0.evidence.changes.push(serde_json::from_value(change).unwrap());
        }
        assert_eq!(shop.problems().len(), usize::from(is_refused), "{error:?}");
        mentions(&shop, "closed: no users", is_refused);
    }
}

#[test]
fn a_refusal_ends_when_another_controller_has_the_class() {
    for (controller, labels, is_refused) in [
        ("coracle.io/ingress", json!({}), true),
        ("k8s.io/ingress-nginx", json!({}), false),
        ("traefik.io/ingress-controller", json!({"coracle.io/awaits-ingress": ""}), true),
    ] {
        let entries =
            json!([{"ip": "192.0.2.1", "ports": [{"error": "coracle.io/InvalidPath: too long"}]}]);
        let class = json!({"metadata": {"labels": labels}, "spec": {"controller": controller}});
        let shop = shop()
            .with(Kind::IngressClass, "c", class)
            .spec(Kind::Ingress, "shop", json!({"ingressClassName": "c"}))
            .status(Kind::Ingress, "shop", json!({"loadBalancer": {"ingress": entries}}));
        mentions(&shop, "too long", is_refused);
    }
}

#[test]
fn nothing_is_lost_to_traefik_without_a_word() {
    let conflict = json!({"need": "--acme", "obstacle": "hostNetwork", "owner": "Held"});
    let shared = |field: &str, value: &str| json!({"owner": "Shared", field: [value]});
    let mut with_defaults = shared("defaults", "TLSStore a/default");
    with_defaults["ingresses"] = json!(["shop/shop"]);
    let guard = json!({"nginx.ingress.kubernetes.io/auth-url": "http://login"});
    for (decided, annotations, words) in [
        (json!(null), json!({}), None),
        (json!(null), guard, Some("Traefik serves it without")),
        (conflict, json!({}), Some("hostNetwork rules out the built-in proxy for --acme")),
        (shared("contested", "shop.test"), json!({}), Some("serves shop.test")),
        (with_defaults, json!({}), Some("TLSStore a/default has no effect")),
    ] {
        let metadata = json!({
            "labels": {http_ports::REPLACES: "true"},
            "annotations": {http_ports::ANNOTATION: decided.to_string()},
        });
        let class = json!({"metadata": metadata, "spec": {"controller": "traefik.io/a"}});
        let shop = shop()
            .with(Kind::IngressClass, "traefik", class)
            .spec(Kind::Ingress, "shop", json!({"ingressClassName": "traefik"}))
            .with(Kind::Ingress, "shop", json!({"metadata": {"annotations": annotations}}));
        mentions(&shop, words.unwrap_or_default(), words.is_some());
    }
}

#[test]
fn an_internal_class_is_not_private_beside_another() {
    for (other, is_told) in [("coracle.io/ingress", true), ("k8s.io/ingress-nginx", false)] {
        let class = |controller| json!({"spec": {"controller": controller}});
        let ingress = json!({
            "spec": {"ingressClassName": "internal"},
            "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}},
        });
        let shop = shop()
            .with(Kind::IngressClass, "internal", class("coracle.io/ingress"))
            .with(Kind::IngressClass, "public", class(other))
            .spec(Kind::Ingress, "shop", json!({"ingressClassName": "public"}))
            .with(Kind::Ingress, "admin", ingress);
        mentions(&shop, "as public as those of public", is_told);
    }
}

#[test]
fn an_ignored_policy_of_another_controller_is_missed_on_a_gateway_of_ours() {
    let target = |name: &str| json!({"targetRefs": [{"kind": "Gateway", "name": name}]});
    let pods = || json!({"selector": {"matchLabels": {"a.io/gateway-name": "door"}}});
    let ours = "coracle.io/gateway";
    for (controller, group, kind, spec, is_told) in [
        (ours, "a.test", "AuthPolicy", target("door"), true),
        (ours, "a.test", "RetryPolicy", json!({"targetSelectors": [{"kind": "Gateway"}]}), true),
        (ours, "telemetry.istio.io", "Telemetry", pods(), true),
        (ours, "monitoring.coreos.com", "PodMonitor", pods(), false),
        (ours, "a.test", "Probe", target("door"), false),
        (ours, "security.istio.io", "AuthorizationPolicy", target("door"), false),
        (ours, "a.test", "AuthPolicy", target("other"), false),
        ("istio.io/gateway", "a.test", "AuthPolicy", target("door"), false),
    ] {
        let accepted = json!({"conditions": [{"type": "Accepted", "status": "True"}]});
        let mut shop = shop()
            .with(
                Kind::GatewayClass,
                "c",
                json!({"spec": {"controllerName": controller}, "status": accepted}),
            )
            .with(
                Kind::Gateway,
                "door",
                json!({"spec": {"gatewayClassName": "c"}, "status": accepted}),
            );
        let policy = json!({"metadata": {"namespace": "shop", "name": "login"}, "spec": spec});
        shop.0.evidence.policies.extend(http_ports::Policy::from_object(group, kind, &policy));
        mentions(&shop, &format!("ignores the {kind} login"), is_told);
    }
}
