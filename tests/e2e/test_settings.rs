//! The settings that a test cluster shares with `up`.

use std::fs;

use tempfile::TempDir;
use tests::{Answer, TestCluster, coracle, eventually, run};

const SHARED: &str = "
nodes: [{}, {labels: {node-role.kubernetes.io/db: ''}, taints: ['db=only:NoSchedule']}]
manifests: [objects.yaml]
addons: {localVolumes: false}
networking: {serviceSubnet: 10.50.0.0/24, nodePortRange: 20000-20000}
apiServer: {args: {enable-admission-plugins: AlwaysPullImages}}
scheduler: {configFile: scheduler.yaml}
kubelet: {args: {max-pods: 7}}
";
const OBJECTS: &str = "
{apiVersion: v1, kind: Service, metadata: {name: a}, spec: {type: NodePort, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {schedulerName: own, containers: [{name: a, image: 'a:1'}]}}
";
const SCHEDULER: &str = "{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration, \
    profiles: [{schedulerName: own}]}";

/// A directory with a `coracle.yaml`, and the flag for it.
fn project(fields: &str) -> (TempDir, String) {
    let root = tempfile::tempdir().expect("a directory");
    let file = format!("apiVersion: coracle.io/v1alpha1\nkind: Cluster\n{fields}");
    for (name, text) in [("coracle", &*file), ("objects", OBJECTS), ("scheduler", SCHEDULER)] {
        fs::write(root.path().join(format!("{name}.yaml")), text).expect("written");
    }
    let flag = format!("--config={}/coracle.yaml", root.path().display());
    (root, flag)
}

fn field(cluster: &TestCluster, object: &str, path: &str) -> String {
    cluster.kubectl(&["get", object, &format!("-o=jsonpath={path}")]).ok()
}

fn start_with(fields: &str, flags: &[&str]) -> Answer {
    let (_root, config) = project(fields);
    run(coracle().args(["run", &config]).args(flags).args(["--", "echo", "ran"]), "")
}

#[test]
fn the_file_of_up_reaches_each_part_and_outlasts_a_reset() {
    let (_root, config) = project(SHARED);
    let collects = "--kube-controller-manager-arg=controllers=*,-root-ca-certificate-publisher";
    let cluster = TestCluster::start(&[&config, collects, "--max-pods=9"]);
    for _ in 0..2 {
        assert_eq!(field(&cluster, "service/kubernetes", "{.spec.clusterIP}"), "10.50.0.1");
        assert_eq!(field(&cluster, "service/a", "{..nodePort}"), "20000");
        assert_eq!(field(&cluster, "pod/a", "{.spec..imagePullPolicy}"), "Always");
        assert_eq!(field(&cluster, "nodes", "{..capacity.pods} {..taints[*].key}"), "9 9 db");
        let labelled =
            cluster.kubectl(&["get", "nodes", "-o=name", "-l=node-role.kubernetes.io/db"]);
        assert_eq!(labelled.ok(), "node/node-2\n");
        eventually("the profile schedules", || {
            field(&cluster, "pod/a", "{.spec.nodeName}") == "node-1"
        });
        assert_eq!(field(&cluster, "storageclasses,configmaps", "{..metadata.name}"), "");
        cluster.test(&["reset"], "").ok();
    }
}

#[test]
fn saved_and_added_nodes_get_the_settings() {
    let (root, config) = project(SHARED);
    let state = format!("{}/state", root.path().display());
    TestCluster::start(&[&config]).test(&["save", &state], "").ok();
    let cluster =
        TestCluster::start(&["--from", &state, "--node-label=a=b", "--node-taint=c:NoSchedule"]);
    cluster.test(&["node", "add"], "").ok();
    let nodes = field(&cluster, "nodes", "{..labels.a}, {..taints[*].key}, {..capacity.pods}");
    assert_eq!(nodes, "b b b, c db c c, 7 7 250");
    cluster.kubectl(&["create", "service", "clusterip", "b", "--tcp=80"]).ok();
    assert!(field(&cluster, "service/b", "{.spec.clusterIP}").starts_with("10.50.0."));
    let refusal = start_with("", &["--from", &state, "--service-cidr=10.60.0.0/24"]).err();
    assert!(refusal.contains("Services have 10.50.0.0/24"), "{refusal}");
}

#[test]
fn settings_without_meaning_get_one_warning() {
    let fields =
        "name: shop\nnodes: 2\nports: ['8080:80']\nruntime: containers\nflags: {hardened: false}";
    let answer = start_with(fields, &["--level=api"]);
    assert_eq!((&*answer.stdout, answer.stderr.lines().count()), ("ran\n", 1), "{answer:?}");
    assert!(
        answer.stderr.ends_with("no effect here: nodes, ports[0], runtime, name\n"),
        "{answer:?}"
    );
}

#[test]
fn settings_that_cannot_be_honoured_are_refused() {
    for (fields, flags, expected) in [
        ("flags: {hardened: true}", &[][..], "flags.hardened: a test cluster has no flag"),
        ("runtime: none", &[], "no flag --runtime"),
        ("kubelet: {args: {hostname-override: a}}", &[], "kubelet.args.hostname-override"),
        ("", &["--kube-apiserver-arg=etcd-prefix=/a"], "no flag --etcd-prefix"),
        ("", &["--level=api", "--max-pods=3"], "--max-pods needs --level cluster"),
        ("", &["--node-label=a=b@2"], "needs --nodes 2"),
        ("", &["--audit-log-path=-"], "standard output"),
    ] {
        let answer = start_with(fields, flags);
        assert!(answer.code == Some(2) && answer.stderr.contains(expected), "{answer:?}");
    }
}
