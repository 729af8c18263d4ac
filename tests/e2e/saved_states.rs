//! Saved states of test clusters: the start from one, and the reset under a running watch.

use std::os::unix::fs::PermissionsExt;

use tests::{Process, TestCluster, eventually, kubectl};

use crate::test_clusters::WIDGETS;

const APPLICATION: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: NodePort, ports: [{port: 80}]}}
";
const PODS: &str = "-o=jsonpath={range .items[*]}{.metadata.uid} {.status.podIP} \
    {.status.containerStatuses[0].restartCount} {.status.containerStatuses[0].ready};{end}";

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[test]
fn a_start_from_a_state_has_its_pods_and_accepts_its_tokens() {
    let (first, files) = (TestCluster::start(&[]), tempfile::tempdir().expect("a directory"));
    first.apply(APPLICATION);
    first.kubectl(&words("rollout status deployment/web")).ok();
    let token = first.kubectl(&words("create token default")).ok();
    let path = files.path().join("state");
    let file = path.to_str().expect("UTF-8");
    first.test(&["save", file], "").ok();
    assert_eq!(path.metadata().expect("written").permissions().mode() & 0o777, 0o600);
    let pods = first.kubectl(&["get", "pods", PODS]).ok();

    let second = TestCluster::start(&["--from", file]);
    second.test(&["quiet"], "").ok();
    assert_eq!(second.kubectl(&["get", "pods", PODS]).ok(), pods);
    let review = format!(
        r#"{{"apiVersion":"authentication.k8s.io/v1","kind":"TokenReview","spec":{{"token":"{}"}}}}"#,
        token.trim()
    );
    let create = words("create --raw /apis/authentication.k8s.io/v1/tokenreviews -f -");
    let review = second.kubectl_with(&second.kubeconfig, &create, &review).json();
    assert_eq!(review["status"]["authenticated"], true, "{review}");

    second.kubectl(&words("delete deployment,service web")).ok();
    eventually("the end of the pods", || second.kubectl(&["get", "pods", PODS]).ok().is_empty());
    second.test(&["reset", file], "").ok();
    second.test(&["quiet"], "").ok();
    assert_eq!(second.kubectl(&["get", "pods", PODS]).ok(), pods);
    // The controllers, the scheduler and the kubelet work again.
    second.kubectl(&words("scale deployment web --replicas=2")).ok();
    second.kubectl(&words("rollout status deployment/web")).ok();
}

#[test]
fn a_watch_sees_a_reset_as_ordinary_changes() {
    let (cluster, cache) = (TestCluster::start(&["--level=api"]), tempfile::tempdir());
    let map = |name: &str| {
        format!(
            "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, finalizers: [a.io/a]}}}}\n"
        )
    };
    cluster.apply(&[map("changed"), map("same"), map("stuck")].concat());
    cluster.test(&["save"], "").ok();
    cluster.apply(&map("new"));
    cluster.apply("{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: l}, spec: {holderIdentity: me}}");
    cluster.kubectl(&words("label configmap changed a=b")).ok();
    cluster.kubectl(&words("delete configmap stuck --wait=false")).ok();
    let mut watch = words("get configmaps --watch --output-watch-events");
    watch.push(r#"-o=jsonpath={.type} {.object.metadata.name}{.object.metadata.labels}{"\n"}"#);
    let cache = cache.expect("a directory");
    let watch = Process::start(kubectl(&cluster.kubeconfig, cache.path(), &watch));
    watch.take(4);

    cluster.test(&["reset"], "").ok();
    cluster.apply(&map("after"));
    let expected =
        ["DELETED new", "DELETED stuck", "MODIFIED changed", "ADDED stuck", "ADDED after"];
    assert_eq!(watch.take(5), expected);
    cluster.kubectl(&words("get lease l")).ok();
}

#[test]
fn a_reset_brings_back_a_definition_that_was_being_deleted() {
    let cluster = TestCluster::start(&["--level=api"]);
    cluster.apply(WIDGETS);
    cluster.kubectl(&words("wait --for=condition=Established crd/widgets.example.com")).ok();
    cluster.apply(
        "{apiVersion: example.com/v1, kind: Widget, metadata: {name: a, finalizers: [a.io/a]}}",
    );
    cluster.test(&["save"], "").ok();
    let deleted =
        || cluster.kubectl(&words("get widget a -o=jsonpath={.metadata.deletionTimestamp}")).ok();
    cluster.kubectl(&words("delete crd widgets.example.com --wait=false")).ok();
    eventually("the deletion of the widget", || !deleted().is_empty());
    cluster.test(&["reset"], "").ok();
    cluster.test(&["quiet", "--for=1s"], "").ok();
    assert_eq!(deleted(), "");
}
