//! Restores into a running cluster succeed only if its workloads run again. Needs root.

use serde_json::json;
use tests::{Cluster, Shell, Up, eventually};

use crate::pod_network::{Joined, kubectl, running, shows};

/// Starts the StatefulSet `db`, whose claim `d-db-0` is at /d and has the file `saved`.
fn start_database(cluster: &Cluster) {
    let labels = json!({"app": "db"});
    let claim = json!({"metadata": {"name": "d"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    let pod = json!({"terminationGracePeriodSeconds": 1, "containers": [{"name": "c", "image": "coracle/hello:1",
        "volumeMounts": [{"name": "d", "mountPath": "/d"}]}]});
    let set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": {
        "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod},
        "volumeClaimTemplates": [claim]}});
    cluster.kubectl_with(&["create", "-f-"], &set.to_string()).ok();
    eventually("the pod", || kubectl(cluster, "get pod db-0").succeeded());
    running(cluster, "db-0");
    eventually("exec", || kubectl(cluster, "exec db-0 -- touch /d/saved").succeeded());
}

fn files(cluster: &Cluster) -> String {
    kubectl(cluster, "exec db-0 -- ls /d").stdout
}

#[test]
fn a_restore_fails_with_the_next_step_while_a_pod_is_stuck_on_a_lost_node() {
    let shell = Shell::new().with_data_dir("data");
    let up = Up::containers().on_all_addresses().arg("--node-monitor-grace-period=25s");
    let cluster = up.start_in(&shell.home().join("data"));
    let first = cluster.field(&["nodes"], "{.items[0].metadata.name}");
    let mut second = Joined::new(&cluster);
    second.start();
    kubectl(&cluster, &format!("cordon {first}")).ok();
    start_database(&cluster);
    kubectl(&cluster, &format!("uncordon {first}")).ok();
    shell.ok("coracle backup file --volumes");
    second.kubelet = None;
    shows("NotReady", || kubectl(&cluster, "get node second").ok());
    eventually("the loss of the pod", || {
        cluster.field(&["statefulset", "db"], "{.status.readyReplicas}") != "1"
    });

    let restore = "coracle restore file --object pvc/d-db-0 --yes --timeout 1h";
    shell.refuses(&format!("{restore} --keep-files"), "--to-node NODE --force");
    shell.refuses(&format!("{restore} --to-node {first} --force"), "kubectl delete node second");

    kubectl(&cluster, "delete node second").ok();
    shows(&first, || kubectl(&cluster, "get pods -ojsonpath={.items[*].spec.nodeName}").ok());
    shell.ok(&format!("{restore} --to-node {first}"));
    shows("saved", || files(&cluster));
}

#[test]
fn a_restore_of_lost_volumes_replaces_and_awaits_their_pods() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = Up::containers().start_in(&shell.home().join("data"));
    shell.ok("coracle backup early --volumes");
    start_database(&cluster);
    shell.ok("coracle backup file --volumes");

    // The pod keeps running on the directory that the restore replaces.
    shell.ok("rm data/volumes/pvc-*/saved");
    let said = shell.ok("coracle restore file --volumes 2>&1");
    assert!(said.contains("1 workload ready"), "{said}");
    shows("saved", || files(&cluster));

    kubectl(&cluster, "cordon -l kubernetes.io/hostname").ok();
    kubectl(&cluster, "delete pod db-0").ok();
    shell.ok("rm -r data/volumes/pvc-*");
    shell.refuses("coracle restore early --volumes", "restore it from another backup");
    shell.refuses("coracle restore file --volumes --timeout 3s", "did not become ready");
    // The first attempt has brought the files.
    shell.refuses("coracle restore file --volumes --timeout 3s", "did not become ready");
    shell.ok("coracle restore file --volumes --no-wait");
}
