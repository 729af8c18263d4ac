//! `coracle test report`, `coracle test quiet` and `coracle run --report`. `tests/report` has the page in a browser.

use std::fs;

use serde_json::{Value, json};
use tests::{Process, TestCluster, coracle, kubectl, require_tool, run, until};

const ACCOUNT: &str = "{apiVersion: v1, kind: ServiceAccount, metadata: {name: operator}}";
const ALL_RIGHTS: &str = "
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: all-rights}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: operator, namespace: default}]
";
const SETTINGS: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata: {a: b}";

/// The apply needs `create` too, and the binding needs `bind`; neither is the verb of a request.
fn work(cluster: &TestCluster) {
    let apply = ["apply", "--server-side", "--validate=false", "-f", "-"];
    cluster.kubectl_with(&cluster.controller_kubeconfig, &apply, SETTINGS).ok();
    for command in [
        "get pods --all-namespaces",
        "create rolebinding viewers --clusterrole=view --user=jane",
        "get --raw /metrics",
        "delete --wait=false configmap/settings rolebinding/viewers",
    ] {
        cluster.controller(&Vec::from_iter(command.split(' '))).ok();
    }
}

#[test]
fn the_same_requests_pass_under_the_smallest_role_and_others_are_denied() {
    let directory = tempfile::tempdir().expect("a directory");
    let start = |rights: &str| {
        let file = directory.path().join("rights.yaml");
        fs::write(&file, format!("{ACCOUNT}\n---\n{rights}")).expect("written");
        let apply = format!("--apply={}", file.display());
        TestCluster::start(&["--level=api", "--controller-account=default/operator", &apply])
    };
    let mighty = start(ALL_RIGHTS);
    work(&mighty);
    let role = mighty.test(&["report", "-o", "role"], "").ok();

    let cluster = start(&role);
    work(&cluster);
    cluster.controller(&["get", "configmaps"]).err();
    cluster.controller(&["create", "configmap", "other", "--namespace=kube-system"]).err();
    cluster
        .controller(&["create", "rolebinding", "a", "--clusterrole=cluster-admin", "--user=jane"])
        .err();
    let report = cluster.test(&["report", "-o", "json"], "").json();
    let denials = report["denials"].as_array().expect("a list").iter();
    let denials = denials.map(|row| json!([row["verb"], row["resource"], row["namespace"]]));
    let expected = json!([
        ["list", "configmaps", "default"],
        ["create", "configmaps", "kube-system"],
        ["bind", "clusterroles", "default"],
    ]);
    assert_eq!(Value::from_iter(denials), expected, "{role}");
}

#[test]
fn a_report_tells_who_changed_what_until_it_is_cleared() {
    let cluster = TestCluster::start(&["--level=api"]);
    cluster.apply(SETTINGS);
    for _ in 0..2 {
        cluster.controller(&["patch", "configmap/settings", "-p", r#"{"data":{"a":"c"}}"#]).ok();
    }
    let text = cluster.test(&["report", "--user=controller"], "").ok();
    assert!(text.contains("controller updated configmaps default/settings"), "{text}");
    assert!(text.contains(r#"data.a: "b" -> "c""#) && !text.contains("admin"), "{text}");
    let report = cluster.test(&["report", "-o", "json", "--clear"], "").json();
    let unchanged = json!([{
        "user": "controller", "verb": "patch", "resource": "configmaps",
        "namespace": "default", "name": "settings", "count": 1,
    }]);
    assert_eq!(report["unchangedWrites"], unchanged);
    assert_eq!(cluster.test(&["report", "-o", "json"], "").json()["timeline"], json!([]));
}

#[test]
fn quiet_ignores_an_open_watch_but_not_a_lagging_one() {
    let (cluster, cache) = (TestCluster::start(&[]), tempfile::tempdir().expect("a directory"));
    let watch =
        ["get", "configmaps", "--watch", "--field-selector=metadata.name!=kube-root-ca.crt"];
    cluster.apply(SETTINGS);
    let watcher = Process::start(kubectl(&cluster.controller_kubeconfig, cache.path(), &watch));
    assert!(watcher.take(2)[1].contains("settings"));
    cluster.test(&["quiet"], "").ok();

    let lag = "faults: [{fault: lag, resource: configmaps, duration: 1h}]";
    cluster.test(&["rules", "set", "-"], lag).ok();
    cluster.kubectl(&["create", "configmap", "late"]).ok();
    let error = until("the lag", || {
        let answer = cluster.test(&["quiet", "--timeout=500ms"], "");
        if answer.stderr.contains("lags") { Ok(answer) } else { Err(answer) }
    });
    assert!(error.err().contains("controller: watch configmaps default/late, which lags"));
    assert!(cluster.test(&["report"], "").ok().contains("lag 1h"));
}

#[test]
fn a_failed_run_writes_its_report_and_sums_it_up() {
    let directory = tempfile::tempdir().expect("a directory");
    let run_with = |file: &str| {
        let script = r#""$0" create configmap made; "$0" get pods --as=jane; exit 3"#;
        let mut command = coracle();
        command.current_dir(&directory).env("HOME", directory.path());
        command.args(["run", "--level=api", "--report", file, "--", "sh", "-c", script]);
        run(command.arg(require_tool("kubectl")), "")
    };
    for (file, refusal) in [("report.pdf", ".html"), ("missing/report.html", "not a directory")] {
        let answer = run_with(file);
        assert!(answer.code == Some(2) && answer.stderr.contains(refusal), "{answer:?}");
    }
    let answer = run_with("report.json");
    assert_eq!(answer.code, Some(3));
    for line in ["Denied requests", "kubernetes-admin created configmaps default/made"] {
        assert!(answer.stderr.contains(line), "{answer:?}");
    }
    let written = fs::read(directory.path().join("report.json")).expect("a report");
    let report: Value = serde_json::from_slice(&written).expect("JSON");
    assert_eq!(report["denials"][0]["user"], "jane");
}

#[test]
fn a_kustomization_is_read_as_it_is() {
    let directory = tempfile::tempdir().expect("a directory");
    let write =
        |name: &str, text: &str| fs::write(directory.path().join(name), text).expect("written");
    write("settings.yaml", SETTINGS);
    write("unlisted.yaml", "nameReference: []");
    let apply = format!("--apply={}", directory.path().display());
    let names = || {
        let mut command = coracle();
        let kubectl = require_tool("kubectl");
        command.env("HOME", directory.path()).env("PATH", kubectl.parent().expect("a directory"));
        command.args(["run", "--level=api", &apply, "--"]).arg(&kubectl);
        run(command.args(["get", "configmaps", "--all-namespaces"]), "").ok()
    };
    write("kustomization.yaml", "resources: [settings.yaml]");
    assert!(names().contains(" settings "));
    write("kustomization.yaml", "{resources: [settings.yaml], namePrefix: shop-, namespace: made}");
    assert!(names().contains(" shop-settings "));
}
