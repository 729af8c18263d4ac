//! Controllers and scheduler through kubectl: rollouts, Jobs, volumes, autoscaling, failover.

use std::path::Path;

use serde_json::{Value, json};
use tests::{Cluster, Process, Up, coracle, eventually, run, until};

#[track_caller]
pub fn kubectl(cluster: &Cluster, line: &str) -> String {
    cluster.kubectl(&line.split(' ').collect::<Vec<_>>()).ok()
}

#[track_caller]
pub fn create(cluster: &Cluster, kind: &str, name: &str, mut object: Value) -> Value {
    let (version, kind) = kind.rsplit_once('/').expect("version/kind");
    (object["apiVersion"], object["kind"]) = (version.into(), kind.into());
    object["metadata"]["name"] = name.into();
    cluster
        .kubectl_with(&["create", "--validate=false", "-ojson", "-f-"], &object.to_string())
        .json()
}

/// Waits until a JSONPath of `kubectl get` has this value.
pub fn wait(cluster: &Cluster, object: &str, path: &str, expected: &str) {
    until(&format!("{path} of {object} to be {expected:?}"), || {
        let answer =
            cluster.kubectl(&["get", object, "--ignore-not-found", &format!("-ojsonpath={path}")]);
        if answer.succeeded() && answer.stdout == expected { Ok(()) } else { Err(answer) }
    });
}

fn workload(name: &str) -> Value {
    let pod = json!({"containers": [{"name": "c", "image": "one"}]});
    json!({"spec": {
        "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": {"labels": {"app": name}}, "spec": pod},
    }})
}

fn claim(class: &str) -> Value {
    json!({"spec": {
        "storageClassName": class,
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}},
    }})
}

fn delayed_class(cluster: &Cluster, name: &str, provisioner: &str) {
    let class = json!({"provisioner": provisioner, "volumeBindingMode": "WaitForFirstConsumer"});
    create(cluster, "storage.k8s.io/v1/StorageClass", name, class);
}

/// A custom resource that doubles as the external metrics API.
fn define_queues(cluster: &Cluster) -> Value {
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    let definition = json!({
        "metadata": {"annotations": {"api-approved.kubernetes.io": "unapproved"}},
        "spec": {
            "group": "external.metrics.k8s.io", "scope": "Namespaced",
            "names": {"plural": "queues", "kind": "Queue"},
            "versions": [{
                "name": "v1beta1", "served": true, "storage": true,
                "schema": {"openAPIV3Schema": schema},
            }],
        },
    });
    create(
        cluster,
        "apiextensions.k8s.io/v1/CustomResourceDefinition",
        "queues.external.metrics.k8s.io",
        definition,
    );
    wait(cluster, "queues", "{.items[*]}", "");
    create(cluster, "external.metrics.k8s.io/v1beta1/Queue", "work", json!({"value": "30"}))
}

#[test]
fn stateful_sets_and_daemon_sets_roll_out_and_back() {
    let cluster = &Up::hollow().arg("--nodes=2").start();
    for kind in ["StatefulSet", "DaemonSet"] {
        create(cluster, &format!("apps/v1/{kind}"), "web", workload("web"));
        if kind == "StatefulSet" {
            kubectl(cluster, "scale sts/web --replicas=2");
        }
        for (command, images) in
            [("get @", "one one"), ("set image @ c=two", "two two"), ("rollout undo @", "one one")]
        {
            kubectl(cluster, &command.replace('@', &format!("{kind}/web")));
            kubectl(cluster, &format!("rollout status {kind}/web"));
            wait(cluster, "pods", "{.items[*].spec.containers[0].image}", images);
        }
        let history = kubectl(cluster, &format!("rollout history {kind}/web"));
        assert_eq!(history.matches(char::is_numeric).collect::<String>(), "23", "{history}");
        kubectl(cluster, &format!("delete {kind}/web --cascade=foreground"));
    }
}

#[test]
fn a_cron_job_makes_up_for_a_run_whose_job_expires() {
    let cluster = &Up::bare().start();
    kubectl(cluster, "create cronjob tick --image=one --schedule=@yearly");
    kubectl(
        cluster,
        r#"patch cj/tick --subresource=status -p {"status":{"lastScheduleTime":"2020-01-01T00:00:00Z"}}"#,
    );
    wait(cluster, "jobs", "{.items[*].status.active}", "1");
    let [pod, job] = ["pods", "jobs"]
        .map(|kind| kubectl(cluster, &format!("get {kind} -oname")).trim().to_owned());
    kubectl(
        cluster,
        &format!(
            "patch {pod} --subresource=status -p {}",
            json!({"status": {"phase": "Succeeded"}})
        ),
    );
    wait(
        cluster,
        &job,
        "{.status.succeeded} {..conditions[*].type}",
        "1 SuccessCriteriaMet Complete",
    );
    let completed = cluster.field(&[&job], "{.status.completionTime}");
    wait(cluster, "cj/tick", "{.status.active}{.status.lastSuccessfulTime}", &completed);
    kubectl(
        cluster,
        &format!("patch {job} -p {}", json!({"spec": {"ttlSecondsAfterFinished": 0}})),
    );
    // The Pods of a Job that is deleted early must lose their finalizer too.
    kubectl(cluster, "create job manual --from=cronjob/tick");
    wait(cluster, "job/manual", "{.status.active}", "1");
    kubectl(cluster, "delete job manual");
    wait(cluster, "jobs,pods", "{.items[*].metadata.name}", "");
}

#[test]
fn directories_come_and_go_with_claims() {
    let cluster = &Up::hollow().start();
    delayed_class(cluster, "local", "coracle.io/local-path");
    let (mut set, mut data) = (workload("db"), claim("local"));
    set["spec"]["template"]["spec"]["volumes"] =
        json!([{"name": "scratch", "ephemeral": {"volumeClaimTemplate": data}}]);
    data["metadata"]["name"] = "data".into();
    set["spec"]["volumeClaimTemplates"] = json!([data]);
    set["spec"]["persistentVolumeClaimRetentionPolicy"] = json!({"whenScaled": "Delete"});
    set["spec"]["replicas"] = 2.into();
    create(cluster, "apps/v1/StatefulSet", "db", set);
    wait(cluster, "sts/db", "{.status.readyReplicas}", "2");
    kubectl(cluster, "scale sts/db --replicas=1");
    wait(cluster, "pvc", "{.items[*].metadata.name}", "data-db-0 db-0-scratch");
    kubectl(cluster, "delete sts/db");
    wait(cluster, "pv", "{.items[*].spec.claimRef.name}", "data-db-0");
    let kept = cluster.field(&["pv"], "{.items[0].spec.hostPath.path}");
    assert!(Path::new(&kept).is_dir());
    kubectl(cluster, "delete pv,pvc --all");
    assert_eq!(cluster.data_dir.join("volumes").read_dir().expect("readable").count(), 0);
}

#[test]
fn an_empty_directory_without_claim_and_volume_goes() {
    let cluster = &Up::hollow().start();
    let path = |name: &str| cluster.data_dir.join("volumes").join(name);
    for name in ["waiting", "deleted"] {
        create(cluster, "v1/PersistentVolumeClaim", name, claim("none"));
    }
    let volume = json!({"spec": {
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "1Gi"},
        "hostPath": {"path": path("pvc-adopted")},
    }});
    create(cluster, "v1/PersistentVolume", "by-hand", volume);
    wait(cluster, "pv/by-hand", "{.status.phase}", "Available");
    let of = |claim| format!("pvc-{}", cluster.field(&["pvc", claim], "{.metadata.uid}"));
    let (waiting, deleted) = (of("waiting"), of("deleted"));
    let kept = [&waiting, "pvc-adopted", "pvc-filled/data", "other"];
    for name in kept.into_iter().chain([&*deleted]) {
        std::fs::create_dir_all(path(name)).expect("created");
    }
    kubectl(cluster, "delete pvc/deleted");
    eventually("the directory goes", || !path(&deleted).exists());
    assert_eq!(kept.map(|name| path(name).is_dir()), [true; 4]);
}

#[test]
fn a_claim_of_the_default_class_keeps_data_between_jobs() {
    let cluster = &Up::containers().start();
    let mut data = claim("");
    data["spec"]["storageClassName"] = Value::Null;
    create(cluster, "v1/PersistentVolumeClaim", "data", data);
    for (name, args) in
        [("writer", json!(["write", "/d/f", "kept"])), ("reader", json!(["cat", "/d/f"]))]
    {
        let pod = json!({"spec": {
            "restartPolicy": "Never",
            "securityContext": {"runAsUser": 1000},
            "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}],
            "containers": [{
                "name": "c", "image": "coracle/hello:1", "args": args,
                "volumeMounts": [{"name": "d", "mountPath": "/d"}],
            }],
        }});
        create(cluster, "batch/v1/Job", name, json!({"spec": {"template": pod}}));
        wait(cluster, &format!("job/{name}"), "{.status.succeeded}", "1");
    }
    assert_eq!(kubectl(cluster, "logs job/reader").trim(), "kept");
}

#[test]
fn a_pod_follows_its_volume_and_the_scheduler_says_so() {
    let cluster = &Up::hollow().arg("--nodes=2").start();
    delayed_class(cluster, "disk", "kubernetes.io/no-provisioner");
    let node = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": ["hollow-2"]});
    for (name, size) in [("large", "9Gi"), ("right", "2Gi"), ("small", "1Mi")] {
        let volume = json!({"spec": {
            "storageClassName": "disk", "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": size}, "local": {"path": cluster.data_dir},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [node]}]}},
        }});
        create(cluster, "v1/PersistentVolume", name, volume);
    }
    wait(cluster, "pv", "{..phase}", "Available Available Available");
    let mut pod = workload("db")["spec"]["template"].take();
    pod["spec"]["volumes"] = json!([{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]);
    create(cluster, "v1/Pod", "db", pod);
    wait(cluster, "pod/db", "{..conditions[*].reason}", "Unschedulable");
    create(cluster, "v1/PersistentVolumeClaim", "data", claim("disk"));
    wait(cluster, "pod/db", "{.spec.nodeName}", "hollow-2");
    let told =
        run(coracle().args(["explain", "pod", "db"]).env("KUBECONFIG", cluster.kubeconfig()), "")
            .ok();
    assert!(told.contains("hollow-1      -  VolumeBinding: node(s) didn't match"), "{told}");
    kubectl(cluster, "delete pod/db pvc/data");
    wait(cluster, "pv", "{..phase}", "Available Released Available");
}

#[test]
fn dependents_go_with_the_definition_of_their_owner() {
    let cluster = &Up::bare().start();
    let queue = define_queues(cluster);
    let owner = |uid: &Value| json!({"apiVersion": queue["apiVersion"], "kind": "Queue", "name": "work", "uid": uid});
    for (name, uid) in [("owned", &queue["metadata"]["uid"]), ("stray", &json!("gone"))] {
        create(cluster, "v1/Secret", name, json!({"metadata": {"ownerReferences": [owner(uid)]}}));
    }
    wait(cluster, "secrets", "{.items[*].metadata.name}", "owned");
    kubectl(cluster, "delete crd --all");
    wait(cluster, "secrets", "{.items[*].metadata.name}", "");
}

#[test]
fn endpoints_of_a_service_without_selector_are_mirrored() {
    let cluster = &Up::bare().start();
    create(cluster, "v1/Service", "far", json!({"spec": {"ports": [{"port": 80}]}}));
    create(cluster, "v1/Endpoints", "far", json!({}));
    let path = r#"{.items[?(@.metadata.generateName=="far-")].endpoints[*].addresses[0]}"#;
    for ip in ["192.0.2.1", "192.0.2.2"] {
        let subsets = json!({"subsets": [{"addresses": [{"ip": ip}], "ports": [{"port": 80}]}]});
        kubectl(cluster, &format!("patch endpoints/far -p {subsets}"));
        wait(cluster, "endpointslices", path, ip);
    }
    kubectl(cluster, "label endpoints/far endpointslice.kubernetes.io/skip-mirror=true");
    wait(cluster, "endpointslices", path, "");
}

#[test]
fn separate_components_take_over_a_lease_and_autoscale() {
    let cluster = &Up::hollow().arg("--no-controller-manager").arg("--no-scheduler").start();
    let abandoned = json!({
        "metadata": {"namespace": "kube-system"},
        "spec": {"holderIdentity": "crashed", "leaseDurationSeconds": 1, "leaseTransitions": 0},
    });
    create(cluster, "coordination.k8s.io/v1/Lease", "kube-scheduler", abandoned);
    let start = |arguments: &[&str]| {
        let mut command = coracle();
        command.args(arguments).arg("--kubeconfig").arg(cluster.kubeconfig());
        command.args(["--secure-port=0", "--log-level=error", "--leader-elect-retry-period=300ms"]);
        command.args(["--leader-elect-renew-deadline=2m", "--leader-elect-lease-duration=3m"]);
        Process::start(command)
    };
    let _scheduler = start(&["scheduler"]);
    let _controllers = start(&[
        "controller-manager",
        "--use-service-account-credentials",
        "--horizontal-pod-autoscaler-sync-period=300ms",
    ]);
    define_queues(cluster);
    create(cluster, "apps/v1/Deployment", "web", workload("web"));
    let target = json!({"type": "AverageValue", "averageValue": "10"});
    let metric = json!({"metric": {"name": "queues"}, "target": target});
    let autoscaler = json!({"spec": {
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
        "minReplicas": 0, "maxReplicas": 5,
        "metrics": [{"type": "External", "external": metric}],
        "behavior": {"scaleDown": {"stabilizationWindowSeconds": 0}},
    }});
    create(cluster, "autoscaling/v2/HorizontalPodAutoscaler", "web", autoscaler);
    for (length, phases) in [("30", "Running Running Running"), ("0", ""), ("5", "Running")] {
        kubectl(cluster, &format!("patch queue/work --type=merge -p {}", json!({"value": length})));
        wait(cluster, "pods", "{..phase}", phases);
    }
    assert_eq!(
        cluster.field(&["-nkube-system", "lease/kube-scheduler"], "{..leaseTransitions}"),
        "1"
    );
}
