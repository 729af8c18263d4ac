//! States that look like trouble, and are none.

use serde_json::json;

use super::shop::{ago, owner, shop};
use crate::Kind;

#[test]
fn a_healthy_cluster_has_no_problem() {
    let new = json!({"metadata": {"creationTimestamp": ago(2)}});
    let leaving = json!({"metadata": {"deletionTimestamp": ago(-20)}});
    let early = || shop().crashing("web", 1, "").log("web", "db:80: connection refused");
    let since = |kind: &str| json!({"conditions": [{"type": kind, "status": "True", "lastTransitionTime": ago(3)}]});
    let nightly =
        shop().job("Failed").with(Kind::Job, "j", json!({"metadata": owner(Kind::CronJob, "c")}));
    let dns =
        json!([{"to": [{"namespaceSelector": {}}], "ports": [{"port": 53, "protocol": "UDP"}]}]);
    for (case, shop) in [
        ("at rest", shop().listening("[::]:8000")),
        ("half applied", shop().route("next", 80).with(Kind::Ingress, "shop", new)),
        (
            "slow start",
            shop().probing("web", 45).event(1, "Unhealthy", "Readiness probe failed: refused"),
        ),
        ("its server starts", early().probing("db", 30)),
        ("its server has just started", early().status(Kind::Pod, "db", since("Ready"))),
        ("its webhook starts", shop().webhook("db").probing("db", 30)),
        ("recreation", shop().without(Kind::Pod, "web")),
        (
            "rollout on a full node",
            shop()
                .with(Kind::Pod, "web", leaving)
                .replica("web", "next")
                .unscheduled("next", "Insufficient cpu"),
        ),
        ("scaled down", shop().idle("db")),
        ("stable again", shop().restarted(70, "Error")),
        ("lost with its node", shop().restarted(5, "Unknown")),
        (
            "rebooted",
            shop().restarted(3, "Error").status(
                Kind::Pod,
                "web",
                since("PodReadyToStartContainers"),
            ),
        ),
        ("second attempt", shop().job("Complete")),
        (
            "later success",
            nightly.status(Kind::CronJob, "c", json!({"lastSuccessfulTime": ago(5)})),
        ),
        ("calls nobody", shop().policy("db", "Egress", json!([]))),
        ("DNS is allowed", shop().policy("web", "Egress", dns)),
        (
            "controller is admitted",
            shop().policy(
                "web",
                "Ingress",
                json!([{"from": [{"namespaceSelector": {"matchLabels": {"name": "traefik"}}}]}]),
            ),
        ),
        ("outside host", shop().log("web", "dial tcp: lookup example.com: no such host")),
    ] {
        assert_eq!(shop.problems(), [], "{case}");
    }
}

#[test]
fn a_start_may_take_the_time_that_it_needs() {
    let starting = |probe: &str, seconds: i64| {
        let mut container = json!({"name": "app", "readinessProbe": {"tcpSocket": {"port": 8000}}});
        container[probe] = json!({"initialDelaySeconds": 480});
        let status = json!({"started": true, "state": {"running": {"startedAt": ago(seconds)}}});
        shop().spec(Kind::Pod, "web", json!({"containers": [container]})).unready("web", status)
    };
    let pulling = |seconds: i64| {
        let status = json!({"startTime": ago(seconds), "conditions": [{"type": "PodReadyToStartContainers", "status": "True"}]});
        shop().waiting("web", "ContainerCreating", "").status(Kind::Pod, "web", status)
    };
    let claiming = |seconds: i64| {
        let claim = json!({"metadata": {"annotations": {"volume.kubernetes.io/selected-node": "n"}}, "spec": {"storageClassName": "s"}});
        let pod = json!({"metadata": {"creationTimestamp": ago(seconds)}, "spec": {"schedulerName": "default-scheduler", "volumes": [{"persistentVolumeClaim": {"claimName": "c"}}]}});
        shop()
            .with(Kind::StorageClass, "s", json!({"provisioner": "a.test"}))
            .with(Kind::PersistentVolumeClaim, "c", claim)
            .with(Kind::Pod, "first", pod)
    };
    let debugged = |seconds: i64| shop().probing("web", seconds).listening("0.0.0.0:5005");
    for (case, in_time, late) in [
        ("delayed liveness", starting("livenessProbe", 470), starting("livenessProbe", 490)),
        ("startup probe", starting("startupProbe", 470), starting("startupProbe", 490)),
        ("large image", pulling(300), pulling(700)),
        ("first user of a claim", claiming(5), claiming(60)),
        ("debugger first", debugged(45), debugged(310)),
    ] {
        assert_eq!(in_time.problems(), [], "{case}");
        assert_eq!(late.problems().len(), 1, "{case}");
    }
}

#[test]
fn other_conventions_are_no_mistakes() {
    let declaring = |name: &str, port: u16| {
        shop().spec(
            Kind::Pod,
            "db",
            json!({"containers": [{"ports": [{"name": name, "containerPort": port}]}]}),
        )
    };
    let udp = json!({"ports": [{"port": 80, "targetPort": 8000, "protocol": "UDP"}]});
    let one_pod = json!({"selector": {"statefulset.kubernetes.io/pod-name": "db-2"}});
    let action = json!({"defaultBackend": {"service": {"name": "redirect", "port": {"name": "use-annotation"}}}});
    let cilium = shop().policy("web", "Ingress", json!([])).spec(
        Kind::ApiService,
        "v2.cilium.io",
        json!({"group": "cilium.io"}),
    );
    assert_eq!(cilium.0.all_unchecked()[0].what, "networkpolicies");
    for (case, shop) in [
        ("only metrics are declared", declaring("metrics", 9090)),
        ("UDP is not declared", declaring("statsd", 8000).spec(Kind::Service, "db", udp)),
        ("Service of one replica", shop().spec(Kind::Service, "db-2", one_pod)),
        ("action of a load balancer", shop().spec(Kind::Ingress, "shop", action)),
        ("policies of a plugin", cilium),
    ] {
        assert_eq!(shop.problems(), [], "{case}");
    }
}

#[test]
fn a_missing_secret_is_no_fault_while_automatic_certificates_serve_its_hosts() {
    let record = json!({"metadata": {"namespace": "kube-system"}});
    for (hosts, annotations, expected) in [
        (json!(["a.localhost", "issued.example"]), json!({}), None),
        (json!([]), json!({}), None),
        (json!(["issued.example"]), json!({"kubernetes.io/tls-acme": "true"}), None),
        (json!(["a.localhost", "other.example"]), json!({}), Some(true)),
    ] {
        let spec = json!({"rules": [{"host": "a.localhost"}], "tls": [{"secretName": "x", "hosts": hosts}]});
        let problems = shop()
            .with(Kind::Secret, "coracle-acme.issued.example", record.clone())
            .with(
                Kind::Ingress,
                "shop",
                json!({"metadata": {"annotations": annotations}, "spec": spec}),
            )
            .problems();
        assert_eq!(problems.first().map(crate::Problem::is_fault), expected, "{hosts}");
    }
}

#[test]
fn what_was_not_read_is_not_missing() {
    for &kind in Kind::ALL {
        let mut shop = shop();
        shop.0.mark_unread(kind, "forbidden");
        assert_eq!(shop.problems(), [], "{kind:?}");
        assert_eq!(shop.0.all_unchecked()[0].what, kind.plural());
    }
}

#[test]
fn a_state_keeps_no_value_of_a_secret() {
    let secret =
        json!({"data": {"a": "hunter2"}, "metadata": {"annotations": {"copy": "hunter2"}}});
    assert!(!format!("{:?}", shop().with(Kind::Secret, "s", secret).0).contains("hunter2"));
}

#[test]
fn a_termination_message_is_quoted_without_passwords() {
    let spec =
        json!({"containers": [{"name": "app", "env": [{"name": "PASSWORD", "value": "hunter2"}]}]});
    let status = json!({"restartCount": 3, "state": {"terminated": {"exitCode": 1, "message": "wrong: hunter2"}}});
    let problems = shop().spec(Kind::Pod, "web", spec).unready("web", status).problems();
    assert!(problems[0].message.ends_with("wrong: ***"), "{problems:?}");
}
