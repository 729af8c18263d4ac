//! Settings that a program meets only as an error of the system, or never reports.

use serde_json::json;

use super::indirect::mentions;
use super::shop::{Shop, shop};
use crate::{Kind, Reference};

fn secret() -> Reference {
    Reference::new(Kind::Secret, "shop", "s")
}

/// The pod `web` has the Secret `s` as its volume `v`.
fn with_secret() -> Shop {
    let volume = json!({"name": "v", "secret": {"secretName": "s"}});
    shop().with(Kind::Secret, "s", json!({"type": "Opaque"})).spec(
        Kind::Pod,
        "web",
        json!({"serviceAccountName": "default", "volumes": [volume]}),
    )
}

#[test]
fn a_crash_names_the_setting_behind_it() {
    let locked = || json!({"securityContext": {"readOnlyRootFilesystem": true}});
    let mount = |path: &str, key: &str| json!({"volumeMounts": [{"name": "v", "mountPath": path, "subPath": key}]});
    let dropped = |user: u32, added: &str| json!({"securityContext": {"runAsUser": user, "capabilities": {"drop": ["ALL"], "add": [added]}}});
    let variable = |key: &str| json!({"env": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "s", "key": key}}}]});
    let write = "/run.sh: '/etc/app/x': Read-only file system";
    let denied = "chown: /data: Permission denied";
    let token = "/var/run/secrets/kubernetes.io/serviceaccount";
    let longhorn = r#"level=fatal msg="Error deploying driver: failed to get arg root-dir.""#;
    for (mut container, log, words, expected) in [
        (json!({}), longhorn, "csi.kubeletRootDir=/var/lib/kubelet", true),
        (locked(), write, "readOnlyRootFilesystem", true),
        (locked(), "bad flag", "readOnlyRootFilesystem", false),
        (mount("/etc/app", ""), write, "/etc/app is a secret volume", true),
        (mount("/etc/ap", ""), write, "secret volume", false),
        (mount("/f", "c"), "Is a directory", "subPath c is no key", true),
        (mount("/f", "a"), "Is a directory", "subPath", false),
        (dropped(0, "CHOWN"), denied, "capability DAC_OVERRIDE", true),
        (dropped(0, "DAC_OVERRIDE"), denied, "capability", false),
        (dropped(1000, "CHOWN"), denied, "capability", false),
        (locked(), token, "false in the ServiceAccount default", true),
        (mount(token, ""), token, "automount", false),
        (variable("a"), "login failed", "ends in a newline", true),
        (variable("b"), "login failed", "newline", false),
        (variable("a"), "example.com:80 refused", "newline", false),
    ] {
        container["name"] = json!("app");
        let mut shop = with_secret()
            .spec(Kind::Pod, "web", json!({"containers": [container]}))
            .crashing("web", 1, "")
            .log("web", log);
        shop.0.evidence.keys.insert(secret(), vec!["a".to_owned(), "b".to_owned()]);
        shop.0.evidence.trailing_newlines.insert(secret(), ["a".to_owned()].into());
        mentions(&shop, words, expected);
    }
}

#[test]
fn a_plain_probe_meets_tls() {
    let complaint = "client sent an HTTP request to an HTTPS server";
    for (answer, log, expected) in [
        ("statuscode: 400", complaint, true),
        ("connection closed", "ssl3_get_record:http request:", true),
        ("statuscode: 503", complaint, false),
        ("statuscode: 400", "", false),
    ] {
        let message = format!("Readiness probe failed: {answer}");
        let shop = shop().probing("web", 30).event(1, "Unhealthy", &message).log("web", log);
        mentions(&shop, "scheme: HTTPS", expected);
    }
}

#[test]
fn an_update_waits_for_deletions() {
    for (kind, status, strategy, expected) in [
        (Kind::StatefulSet, json!({"replicas": 2, "readyReplicas": 2}), "OnDelete", true),
        (Kind::StatefulSet, json!({"replicas": 2, "readyReplicas": 2}), "RollingUpdate", false),
        (Kind::StatefulSet, json!({"readyReplicas": 2, "updatedReplicas": 1}), "OnDelete", false),
        (Kind::DaemonSet, json!({"desiredNumberScheduled": 1, "numberReady": 1}), "OnDelete", true),
    ] {
        let spec = json!({"replicas": 2, "updateStrategy": {"type": strategy}});
        let diagnosis = shop().spec(kind, "set", spec).status(kind, "set", status).diagnosis();
        assert_eq!(diagnosis.problems, []);
        assert_eq!(diagnosis.unchecked.iter().any(|it| it.why.contains("OnDelete")), expected);
    }
}

#[test]
fn a_udp_port_lacks_its_protocol() {
    for (name, target, protocol, expected) in [
        ("stats-udp", 8089, "TCP", true),
        ("stats-udp", 8089, "UDP", false),
        ("stats-udp", 8000, "TCP", false),
        ("stats", 8089, "TCP", false),
    ] {
        let port = json!({"name": name, "port": 8089, "targetPort": target, "protocol": protocol});
        let spec = json!({"ports": [{"port": 80, "targetPort": 8000}, port]});
        let shop = shop().listening("0.0.0.0:8000").spec(Kind::Service, "web", spec);
        mentions(&shop, "protocol: UDP", expected);
    }
}

#[test]
fn a_webhook_has_the_certificate_of_another_namespace() {
    let service = json!({"namespace": "shop", "name": "web", "port": 80});
    for (names, policy, words, expected) in [
        ("web.default.svc", "Ignore", "is skipped", true),
        ("web.default.svc", "Fail", "makes writes fail", true),
        ("web.default.svc web.shop.svc", "Fail", "certificate", false),
        ("web.default.svc *.shop.svc", "Fail", "certificate", false),
        ("metrics.shop.svc", "Fail", "certificate", false),
    ] {
        let webhook = json!({"name": "a.test", "failurePolicy": policy, "rules": [{}], "clientConfig": {"service": service}});
        let mut shop = with_secret().with(
            Kind::MutatingWebhookConfiguration,
            "w",
            json!({"webhooks": [webhook]}),
        );
        shop.0.evidence.certified.insert(secret(), names.split(' ').map(str::to_owned).collect());
        mentions(&shop, words, expected);
    }
}
