//! Devices and storage migrations through kubectl, and the components under kubeadm's command lines.

use std::process::Command;

use serde_json::{Value, json};
use tests::{Process, Up, coracle, isolate_network, run, until};

use crate::workloads::{create, kubectl, wait};

#[test]
fn a_device_passes_from_pod_to_pod_until_it_is_tainted() {
    let cluster = &Up::bare().arg("--disable-admission-plugins=TaintNodesByCondition").start();
    let resource = |kind: &str, spec: Value| {
        create(cluster, &format!("resource.k8s.io/v1/{kind}"), "gpu", json!({"spec": spec}))
    };
    let ready = json!({"status": {"allocatable": {"pods": "9"}, "conditions": [{"type": "Ready", "status": "True"}]}});
    create(cluster, "v1/Node", "n", ready);
    let pod = json!({"spec": {
        "containers": [{"name": "c", "image": "one"}],
        "tolerations": [{"operator": "Exists"}],
        "resourceClaims": [{"name": "own", "resourceClaimTemplateName": "gpu"}],
    }});
    create(cluster, "v1/Pod", "first", pod.clone());
    let request = json!({"name": "r", "exactly": {"deviceClassName": "gpu"}});
    resource("ResourceClaimTemplate", json!({"spec": {"devices": {"requests": [request]}}}));
    resource(
        "DeviceClass",
        json!({"selectors": [{"cel": {"expression": "device.attributes['d.io'].fast"}}]}),
    );
    let devices = [("slow", false), ("fast", true)]
        .map(|(name, fast)| json!({"name": name, "attributes": {"fast": {"bool": fast}}}));
    let pool = json!({"name": "p", "generation": 1, "resourceSliceCount": 1});
    resource(
        "ResourceSlice",
        json!({"driver": "d.io", "nodeName": "n", "pool": pool, "devices": devices}),
    );
    wait(cluster, "pod/first", "{.spec.nodeName}", "n");

    create(cluster, "v1/Pod", "second", pod);
    wait(cluster, "pod/second", "{..conditions[*].reason}", "Unschedulable");
    kubectl(cluster, r#"patch pod/first --subresource=status -p {"status":{"phase":"Succeeded"}}"#);
    wait(
        cluster,
        "resourceclaims",
        "{..ownerReferences[0].name} {..results[0].device}",
        "second fast",
    );

    resource(
        "DeviceTaintRule",
        json!({"deviceSelector": {}, "taint": {"key": "k", "effect": "NoExecute"}}),
    );
    wait(cluster, "pod/second", "{.metadata.deletionGracePeriodSeconds}", "30");
    kubectl(cluster, "delete pod/second --force");
    wait(cluster, "resourceclaims", "{.items[*].metadata.name}", "");
}

#[test]
fn a_migration_stores_objects_in_the_new_version() {
    let cluster = &Up::bare().start();
    let versions = |stored| {
        ["v1", "v2"].map(|name| json!({"name": name, "served": true, "storage": name == stored, "schema": {"openAPIV3Schema": {"type": "object"}}}))
    };
    let spec = json!({"group": "x.io", "scope": "Namespaced", "names": {"plural": "ships", "kind": "Ship"}, "versions": versions("v1")});
    create(
        cluster,
        "apiextensions.k8s.io/v1/CustomResourceDefinition",
        "ships.x.io",
        json!({"spec": spec}),
    );
    wait(cluster, "crd/ships.x.io", r#"{..conditions[?(@.type=="Established")].status}"#, "True");
    create(cluster, "x.io/v1/Ship", "a", json!({}));
    kubectl(
        cluster,
        &format!(
            "patch crd/ships.x.io --type=merge -p {}",
            json!({"spec": {"versions": versions("v2")}})
        ),
    );
    let migration = json!({"spec": {"resource": {"group": "x.io", "resource": "ships"}}});
    create(cluster, "storagemigration.k8s.io/v1/StorageVersionMigration", "m", migration);
    wait(
        cluster,
        "storageversionmigration/m",
        r#"{..conditions[?(@.status=="True")].type}"#,
        "Succeeded",
    );
    wait(cluster, "crd/ships.x.io", "{.status.storedVersions[*]}", "v2");
    let stored =
        cluster.ctl(&["get", "/registry/x.io/ships/default/a", "--print-value-only"]).json();
    assert_eq!(stored["apiVersion"], "x.io/v2");
}

#[test]
fn kubeadms_command_lines_serve_metrics_to_those_with_the_right() {
    isolate_network();
    let cluster = &Up::bare().arg("--no-controller-manager").arg("--no-scheduler").start();
    let pki = cluster.data_dir.join("pki");
    let start = |program: &str, flags: &str| {
        let server =
            format!("-server={}", cluster.addresses()["apiserver"].as_str().expect("a URL"));
        let user = [
            "certs",
            "kubeconfig",
            "user",
            "-cert-dir=.",
            &server,
            &format!("-client-name=system:kube-{program}"),
        ];
        std::fs::write(pki.join(program), run(coracle().args(user).current_dir(&pki), "").ok())
            .expect("written");
        let mut command = coracle();
        command.current_dir(&pki).args([program, "--bind-address=127.0.0.1", "--log-level=error"]);
        command.args(
            ["", "authentication-", "authorization-"]
                .map(|use_| format!("--{use_}kubeconfig={program}")),
        );
        command.args(["--leader-elect-renew-deadline=2m", "--leader-elect-lease-duration=3m"]);
        command.args(flags.split_whitespace());
        Process::start(command)
    };
    let _scheduler = start("scheduler", "--leader-elect=true");
    let _controllers = start(
        "controller-manager",
        "--client-ca-file=ca.crt --requestheader-client-ca-file=front-proxy-ca.crt \
         --service-account-private-key-file=sa.key --use-service-account-credentials=true \
         --root-ca-file=ca.crt --cluster-signing-cert-file= --cluster-signing-key-file= \
         --allocate-node-cidrs=true --cluster-cidr=10.244.0.0/16 --cluster-name=kubernetes \
         --service-cluster-ip-range=10.96.0.0/12",
    );
    kubectl(cluster, "create serviceaccount scraper");
    kubectl(
        cluster,
        "create clusterrolebinding scraper --clusterrole=system:monitoring --serviceaccount=default:scraper --user=kube-apiserver-kubelet-client",
    );
    let secret = json!({"type": "kubernetes.io/service-account-token", "metadata": {"annotations": {"kubernetes.io/service-account.name": "scraper"}}});
    create(cluster, "v1/Secret", "token", secret);
    let token = until("the token", || {
        let token = kubectl(
            cluster,
            "get secret/token --template={{with(.data)}}{{.token|base64decode}}{{end}}",
        );
        if token.is_empty() { Err("none") } else { Ok(token) }
    });
    let user = "-E apiserver-kubelet-client.crt --key apiserver-kubelet-client.key";
    let proxy = "-E front-proxy-client.crt --key front-proxy-client.key -H X-Remote-User:eve";
    for (port, own) in [
        (10257, r#"workqueue_depth{name="job"}"#),
        (10259, r#"scheduler_pending_pods{queue="active"} 0"#),
    ] {
        for (request, expected) in [
            ("healthz".to_owned(), "ok"),
            ("metrics -H X-Remote-User:eve".to_owned(), r#"system:anonymous\" cannot get path"#),
            ("metrics --oauth2-bearer wrong".to_owned(), "Unauthorized"),
            (format!("metrics --oauth2-bearer {token}"), own),
            (format!("metrics {user}"), "leader_election_master_status"),
            (format!("metrics {proxy}"), r#"eve\" cannot get path"#),
        ] {
            let line = format!("-sSk --noproxy * https://127.0.0.1:{port}/{request}");
            until(expected, || {
                let answer = run(Command::new("curl").current_dir(&pki).args(line.split(' ')), "");
                if answer.stdout.contains(expected) { Ok(()) } else { Err(answer) }
            });
        }
    }
    let revoke = "certs revoke-certificate apiserver-kubelet-client.crt --cert-dir=.";
    run(coracle().current_dir(&pki).args(revoke.split(' ')), "").ok();
    let line = format!("-sSk --noproxy * https://127.0.0.1:10257/metrics {user}");
    assert!(!run(Command::new("curl").current_dir(&pki).args(line.split(' ')), "").succeeded());
}
