//! The paths at which drivers and agents find a node's files. Needs root.

use serde_json::json;
use tests::Shell;

/// Runs a pod with a `local` claim, and checks that an agent finds the claim through `/var/lib/kubelet`.
fn find_claim(shell: &Shell) {
    let size = json!({"storage": "1Gi"});
    let term =
        json!({"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]});
    let volume = json!({"capacity": size, "accessModes": ["ReadWriteOnce"], "local": {"path": "/var/lib/disk"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}});
    let claim = json!({"storageClassName": "", "accessModes": ["ReadWriteOnce"], "resources": {"requests": size}});
    let mount = json!({"name": "v", "mountPath": "/v", "mountPropagation": "HostToContainer"});
    let containers = json!([{"name": "c", "image": "coracle/hello:1", "volumeMounts": [mount]}]);
    let agent = json!({"containers": containers,
        "volumes": [{"name": "v", "hostPath": {"path": "/var/lib/kubelet/pods", "type": "Directory"}}]});
    let database = json!({"containers": containers, "terminationGracePeriodSeconds": 1,
        "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "claim"}}]});
    shell.ok("mkdir /var/lib/disk; echo rows >/var/lib/disk/file");
    shell.ok("coracle up -d --cluster-cidr=10.244.0.0/16,fd00::/56");
    for (kind, name, spec) in [
        ("PersistentVolume", "disk", volume),
        ("PersistentVolumeClaim", "claim", claim),
        ("Pod", "agent", agent),
        ("Pod", "db", database),
    ] {
        let object =
            json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec});
        shell.ok(&format!("kubectl create -f - <<<'{object}'"));
    }
    shell.ok("kubectl wait --for=condition=Ready pod/agent pod/db --timeout=80s");
    let uid = shell.ok("kubectl get pod db -o jsonpath={.metadata.uid}");
    let file = format!("/v/{uid}/volumes/kubernetes.io~local-volume/disk/file");
    assert_eq!(shell.ok(&format!("kubectl exec agent -- cat {file}")), "rows");
}

#[test]
fn the_hosts_own_node_has_upstreams_paths_until_it_is_removed() {
    let shell = Shell::new().with_data_dir("/var/lib/coracle");
    find_claim(&shell);
    assert_eq!(shell.ok("cat /var/lib/kubelet/pods/*/volumes/*/disk/file"), "rows");
    // Velero's node agent requires a directory for each running pod.
    let annotation = r"jsonpath={..annotations.kubernetes\.io/config\.mirror}";
    let mirrors = shell.ok(&format!("kubectl get pods -n kube-system -o '{annotation}'"));
    assert!(!mirrors.is_empty());
    shell.ok(&format!("cd /var/lib/kubelet/pods && ls -d {mirrors}"));
    let id = shell.ok("kubectl get pod db -o 'jsonpath={..containerID}' | cut -d/ -f3");
    shell.ok(&format!("grep -qs '/{id}$' /proc/[0-9]*/cgroup"));
    assert_eq!(shell.ok("curl -sS --noproxy '*' 127.0.0.1:10248/healthz"), "ok");
    let code =
        "curl -sSk --noproxy '*' -o /dev/null -w '%{http_code}' 'https://[fd00::1]:10250/pods'";
    assert_eq!(shell.ok(code), "401");

    shell.ok("coracle rm --force --data-dir /var/lib/coracle; test ! -L /var/lib/kubelet");
    assert_eq!(shell.ok("cat /var/lib/disk/file"), "rows");
}

#[test]
fn another_kubelet_keeps_its_directory_and_a_deleted_pod_its_data() {
    let shell = Shell::new().with_data_dir("/var/lib/coracle");
    let _their_port = std::net::TcpListener::bind("127.0.0.1:10248").expect("a network of our own");
    let theirs = shell.ok("mkdir -p /var/lib/kubelet/pods/theirs; find /var/lib/kubelet");
    find_claim(&shell);
    assert_eq!(shell.ok("find /var/lib/kubelet"), theirs);

    shell.ok("kubectl delete pod db");
    tests::eventually("the pod's directory has gone", || {
        shell.ok("ls /var/lib/coracle/kubelet/pods | grep -vc ^built-in-") == "1"
    });
    assert_eq!(shell.ok("cat /var/lib/disk/file"), "rows");
    shell.ok("coracle rm --force --data-dir /var/lib/coracle");
    assert_eq!(shell.ok("find /var/lib/kubelet"), theirs);
}
