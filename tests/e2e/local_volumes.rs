//! Claims of the default class on a node that has joined. Needs root.

use serde_json::json;
use tests::{Up, eventually};

use crate::pod_network::{Joined, kubectl, running, shows};

#[test]
fn a_claim_lives_on_the_node_of_its_pod_and_only_its_volume_ends_it() {
    let cluster = Up::containers().on_all_addresses().start();
    let mut second = Joined::new(&cluster);
    second.start();
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "d"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": {
        "nodeSelector": {"kubernetes.io/hostname": "second"},
        "containers": [{"name": "c", "image": "coracle/hello:1",
            "volumeMounts": [{"name": "d", "mountPath": "/d"}]}],
        "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "d"}}]}});
    for object in [claim, pod] {
        cluster.kubectl_with(&["create", "-f-"], &object.to_string()).ok();
    }
    running(&cluster, "p");
    let name = cluster.field(&["pvc", "d"], "{.spec.volumeName}");
    let directory = second.directory.path().join("root/volumes").join(&name);
    shows("done", || {
        let answer = kubectl(&cluster, "exec p -- touch /d/mark");
        if answer.succeeded() { "done".to_owned() } else { answer.err() }
    });
    assert!(directory.join("mark").exists());

    let annotations = || cluster.field(&["node", "second"], "{.metadata.annotations}");
    let is_settled = || !annotations().contains(&format!("local-volumes.coracle.io/{name}"));
    eventually("the end of the order", is_settled);
    kubectl(&cluster, &format!("annotate node second local-volumes.coracle.io/{name}=delete")).ok();
    eventually("the refusal of an order that is not the provisioner's", is_settled);
    assert!(directory.join("mark").exists());

    // The volume outlives its claim for as long as its node is away.
    kubectl(&cluster, "delete pod p").ok();
    second.kubelet = None;
    kubectl(&cluster, "delete pvc d").ok();
    eventually("the order", || !is_settled());
    assert_eq!(cluster.field(&["pv", &name], "{.status.phase}"), "Released");
    second.start();
    eventually("the end of the volume", || kubectl(&cluster, "get pv -oname").ok().is_empty());
    assert!(!directory.exists() && annotations().contains(&name), "it is in the bin");
    eventually("the end of the order", is_settled);
}
