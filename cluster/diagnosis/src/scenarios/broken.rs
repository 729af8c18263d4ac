//! One mistake each, which has to be the only problem.

use serde_json::json;

use super::shop::{Shop, ago, condition, shop, streak};
use crate::{Kind, Problem};

#[track_caller]
pub fn shows(shop: Shop, expected: &str) {
    let lines: Vec<_> = shop
        .problems()
        .iter()
        .map(|it| format!("{}: {} -> {}", it.subject, it.message, it.command))
        .collect();
    assert!(lines.len() == 1 && lines[0].contains(expected), "{lines:#?}");
}

#[test]
fn routes_and_services() {
    let service = |spec| shop().spec(Kind::Service, "web", spec);
    shows(shop().route("wbe", 80), "Service wbe, which does not exist; did you mean web?");
    shows(shop().route("web", 8000), "whose ports are: 80");
    shows(service(json!({"selector": {"app": "wbe"}})), "shop/web has the pod labels app=web");
    shows(service(json!({"selector": null})), "it has no selector");
    shows(service(json!({"ports": [{"port": 80, "targetPort": "http"}]})), "ports are: none");
    shows(shop().listening("0.0.0.0:3000"), r#""targetPort":3000"#);
    shows(shop().listening("127.0.0.1:8000"), "listens only on 127.0.0.1:8000");
    shows(shop().idle("web"), "scale deployment web -n shop --replicas 1");
    shows(shop().spec(Kind::Ingress, "shop", json!({"ingressClassName": "x"})), "IngressClass x");
    shows(shop().spec(Kind::Ingress, "shop", json!({"tls": [{"secretName": "x"}]})), "Secret x");
    shows(shop().spec(Kind::HttpRoute, "r", json!({"parentRefs": [{"name": "x"}]})), "Gateway x");
}

#[test]
fn containers() {
    let pull = "Back-off pulling image \"app:1\": ErrImagePull: denied";
    let pulling = || shop().waiting("web", "ImagePullBackOff", pull);
    shows(pulling(), "image app:1: denied; check its name and tag");
    shows(
        pulling().spec(Kind::Pod, "web", json!({"imagePullSecrets": [{"name": "x"}]})),
        "Secret x",
    );
    let volumes = json!({"volumes": [{"configMap": {"name": "x"}}]});
    shows(
        shop().waiting("web", "ContainerCreating", "").spec(Kind::Pod, "web", volumes),
        "ConfigMap x",
    );
    shows(shop().waiting("web", "CreateContainerConfigError", "root"), "cannot start: root");
    shows(shop().crashing("web", 0, ""), "has to keep running");
    shows(shop().crashing("web", 137, "OOMKilled"), "memory");
    shows(
        shop().crashing("web", 3, "").log("web", "Error: x\n at y"),
        "3; its log says: Error: x ->",
    );
    shows(shop().restarted(5, "Error"), "-c app --previous");
    shows(
        shop().probing("web", 25).listening("0.0.0.0:81"),
        "fails: the program listens on port 81",
    );
    shows(
        shop().probing("web", 25).event(1, "Unhealthy", "Readiness probe failed: statuscode: 404"),
        "GET /up",
    );
    shows(shop().job("Failed"), "has failed: exit code 7");
}

#[test]
fn a_pod_that_has_run_before_a_reboot_can_lack_its_volume() {
    let restarted = |seconds: i64| {
        let end = json!({"exitCode": 137, "reason": "ContainerStatusUnknown"});
        let waiting = json!({"waiting": {"reason": "ContainerCreating"}});
        let conditions = [("Ready", 600), ("PodReadyToStartContainers", seconds)].map(
            |(kind, age)| json!({"type": kind, "status": "False", "lastTransitionTime": ago(age)}),
        );
        shop()
            .unready("web", json!({"state": waiting, "lastState": {"terminated": end}}))
            .status(Kind::Pod, "web", json!({"startTime": ago(600), "conditions": conditions}))
            .event(1, "FailedMount", "the volume has no data")
    };
    shows(restarted(60), "a volume is missing");
    assert_eq!(restarted(1).problems().len(), 0);
}

#[test]
fn a_probe_is_blamed_only_for_a_run_that_it_has_stopped() {
    for (container, seconds, expected) in [
        ("app", 30, "exit code 1 ->"),
        ("sidecar", 5, "exit code 1 ->"),
        ("app", 5, "its liveness probe (a command) fails; its node has stopped it"),
    ] {
        let stop = format!("Container {container} failed liveness probe, will be restarted");
        shows(shop().crashing("web", 1, "").event(seconds, "Killing", &stop), expected);
    }
}

#[test]
fn a_probe_is_still_blamed_once_its_events_are_throttled() {
    let spec = json!({"containers": [{"name": "app", "livenessProbe": {"failureThreshold": 3, "periodSeconds": 1}}]});
    let stop = "Container app failed liveness probe, will be restarted";
    shows(
        shop().spec(Kind::Pod, "web", spec).crashing("web", 137, "").event(300, "Killing", stop),
        "liveness probe",
    );
}

#[test]
fn a_crash_leads_to_what_the_pod_calls() {
    let crash = |log| shop().crashing("web", 1, "").log("web", log);
    let refused = || crash("dial db:80: connection refused");
    let others = json!([{"from": [{"podSelector": {"matchLabels": {"app": "wbe"}}}]}]);
    shows(refused().idle("db"), "deployment shop/db: it is scaled to 0");
    shows(refused().crashing("db", 137, "OOMKilled"), "pod shop/db");
    shows(refused().crashing("db", 1, "").log("db", "web:80 refused"), "keeps crashing");
    shows(refused().policy("db", "Ingress", others), "allow: pods with app=wbe");
    shows(crash("web:80 refused"), "pod shop/web");
    shows(crash("syntax error").idle("db"), "syntax error");
    shows(crash("db:8000 timed out"), "it calls port 8000 of the Service db");
    shows(
        crash("getaddrinfo ENOTFOUND bd").looking_up("bd", streak(None, &[5])),
        "did you mean db?",
    );
    shows(crash("bad address 'db'").policy("web", "Egress", json!([])), "off from DNS");
    shows(shop().policy("web", "Ingress", json!([])), "networkpolicy shop/p");
    let denied = || crash("jobs is forbidden").refused(streak(None, &[5]));
    shows(denied(), "may not list jobs.batch in the namespace shop");
    let binding = json!({"roleRef": {"kind": "Role", "name": "x"}, "subjects": [{"kind": "ServiceAccount", "name": "default"}]});
    shows(denied().with(Kind::RoleBinding, "b", binding), "it binds the Role x");
}

#[test]
fn pods_that_are_refused_or_not_placed() {
    let refused = |why| {
        shop().without(Kind::Pod, "web").with(
            Kind::ReplicaSet,
            "web",
            json!({"spec": {"replicas": 1}, "status": condition("ReplicaFailure", "True", why)}),
        )
    };
    shows(refused("exceeded quota: q, requested"), "describe quota -n shop");
    shows(refused("").without(Kind::ServiceAccount, "default"), "ServiceAccount default");
    for service in ["gone", "web"] {
        shows(
            refused("failed calling webhook \"a.test\"").webhook(service),
            "makes writes of pods fail",
        );
    }
    let pending = |why, spec| shop().unscheduled("web", why).spec(Kind::Pod, "web", spec);
    shows(pending("node affinity/selector", json!({"nodeSelector": {"disk": "ssd"}})), "disk=ssd");
    let claim = json!({"storageClassName": "gp2", "resources": {"requests": {"storage": "2Gi"}}});
    let unbound = || {
        pending("unbound", json!({"volumes": [{"persistentVolumeClaim": {"claimName": "c"}}]}))
            .spec(Kind::PersistentVolumeClaim, "c", claim.clone())
    };
    shows(unbound(), "StorageClass gp2 does not exist");
    let small = json!({"storageClassName": "gp2", "capacity": {"storage": "1Gi"}});
    shows(unbound().spec(Kind::PersistentVolume, "v", small), "only 1Gi of the requested 2Gi");
}

#[test]
fn operations_that_do_not_end() {
    shows(shop().spec(Kind::Deployment, "web", json!({"paused": true})), "rollout resume");
    let stuck = shop().status(Kind::Deployment, "web", condition("Progressing", "False", ""));
    shows(stuck.replica("web", "next").crashing("next", 1, ""), "pod shop/next");
    let deleted = json!({"metadata": {"deletionTimestamp": ago(200)}});
    let held = shop().with(Kind::ConfigMap, "c", json!({"metadata": {"finalizers": ["a.test/x"]}}));
    shows(
        held.with(Kind::ConfigMap, "c", deleted.clone()).with(Kind::Namespace, "shop", deleted),
        "finalizer a.test/x",
    );
    let budget = json!({"spec": {"selector": {}}, "status": {"disruptionsAllowed": 0, "desiredHealthy": 2, "expectedPods": 2}});
    shows(
        shop().with(Kind::PodDisruptionBudget, "b", budget).spec(
            Kind::Node,
            "n",
            json!({"unschedulable": true}),
        ),
        "cannot be drained",
    );
}

#[test]
fn a_stopped_node_is_the_one_problem_of_its_pods() {
    let mut shop = shop().status(Kind::Node, "n", condition("Ready", "Unknown", ""));
    shop.0.known.push(Problem::new("node n", "Stopped", "it has been stopped", ""));
    shows(shop, "node n: it has been stopped");
}

#[test]
fn five_thousand_pods_with_one_cause_are_one_line() {
    let mut shop = shop();
    for index in 0..5000 {
        let name = format!("app{index}");
        shop = shop.app(&name).waiting(&name, "ErrImagePull", "not found");
    }
    assert_eq!(shop.problems().iter().map(|it| it.similar).collect::<Vec<_>>(), [4999]);
}
