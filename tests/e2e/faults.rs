//! Faults on request, as a stock client meets them, and the search by seeds.

use std::time::{Duration, Instant};

use serde_json::Value;
use tests::{Answer, TestCluster, coracle, require_tool, run_within};

/// A search starts dozens of clusters.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(240);
const MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// Makes a Secret and then notes that it has: only a crash in between makes a second one. It also lacks a right.
const CONTROLLER: &str = r#"set -e
post() { echo "$2" | "$KUBECTL" create --raw "/api/v1/namespaces/default/$1" -f - 2>&1; }
if [ ! -e "$KUBECONFIG.done" ]; then
  until post secrets '{"metadata": {"generateName": "password-"}}' | grep -qE 'uid|Timeout'; do :; done
  "$KUBECTL" get --raw /api/v1/nodes || true
  touch "$CORACLE_CONTROLLER_KUBECONFIG.done"
fi
exec sleep 600"#;
const SUITE: &str = r#"until [ -e "$CORACLE_CONTROLLER_KUBECONFIG.done" ]; do sleep 0.02; done
count=$("$KUBECTL" get --raw /api/v1/namespaces/default/secrets | grep -o generateName\":\" | wc -l)
echo "found" $count "secrets"; [ $count = 1 ]"#;
const ACCOUNT: &str = "
{apiVersion: v1, kind: ServiceAccount, metadata: {name: operator, namespace: default}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: operator, namespace: default}
rules: [{apiGroups: [''], resources: [secrets], verbs: [create]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: operator, namespace: default}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: operator}
subjects: [{kind: ServiceAccount, name: operator, namespace: default}]
";

fn set(cluster: &TestCluster, rules: &str) {
    cluster.test(&["rules", "set", "-"], &format!("faults: [{rules}]")).ok();
}

fn create(cluster: &TestCluster, name: &str) -> Answer {
    let body = format!(r#"{{"metadata": {{"name": "{name}"}}}}"#);
    let args = ["create", "--raw", MAPS, "-f", "-"];
    cluster.kubectl_with(&cluster.controller_kubeconfig, &args, &body)
}

fn names(cluster: &TestCluster, query: &str) -> Vec<Value> {
    let list = cluster.controller(&["get", "--raw", &format!("{MAPS}?{query}")]).json();
    let items = list["items"].as_array().expect("a list");
    items.iter().map(|item| item["metadata"]["name"].clone()).collect()
}

#[test]
fn requests_meet_only_the_faults_that_kubernetes_has() {
    let cluster = TestCluster::start(&["--level", "api"]);
    set(
        &cluster,
        "{fault: throttle, name: a}, {fault: error, name: a, nth: 2}, \
         {fault: lostAnswer, name: b}, {fault: conflict}, {fault: staleList}",
    );
    // kubectl's own words, for an answer that is no Status.
    assert!(create(&cluster, "a").err().contains("(TooManyRequests): the server has received"));
    assert!(create(&cluster, "a").err().contains("from server: etcdserver: leader changed"));
    create(&cluster, "a").ok();
    assert!(create(&cluster, "b").err().contains("Timeout"));
    assert_eq!(names(&cluster, ""), ["a", "b"]);
    assert_eq!(names(&cluster, "resourceVersion=0"), ["a"]);

    let path = format!("{MAPS}/a");
    let replace = |kubeconfig, body: &str| {
        cluster.kubectl_with(kubeconfig, &["replace", "--raw", &path, "-f", "-"], body)
    };
    let stored = replace(&cluster.controller_kubeconfig, r#"{"metadata": {"name": "a"}}"#).ok();
    replace(&cluster.kubeconfig, &stored).ok();
    assert!(replace(&cluster.controller_kubeconfig, &stored).err().contains("has been modified"));
    // The conflict is a real one: only the new version can be written.
    assert!(replace(&cluster.controller_kubeconfig, &stored).err().contains("has been modified"));
    let new = cluster.controller(&["get", "--raw", &path]).ok();
    assert!(!new.contains("annotations"), "{new}");
    replace(&cluster.controller_kubeconfig, &new).ok();

    let refusal =
        cluster.test(&["rules", "set", "-"], "faults: [{fault: error, resource: configmap}]").err();
    assert!(refusal.contains("write configmaps"), "{refusal}");
}

#[test]
fn a_watch_lags_is_cut_and_expires() {
    let cluster = TestCluster::start(&["--level", "api"]);
    let first = create(&cluster, "a").json();
    let version = first["metadata"]["resourceVersion"].as_str().expect("a version");
    for name in ["b", "c"] {
        create(&cluster, name).ok();
    }
    let watch = |rules: &str| -> Vec<Value> {
        set(&cluster, rules);
        let path = format!("{MAPS}?watch=true&resourceVersion={version}");
        let events = cluster.controller(&["get", "--raw", &path]).ok();
        let object = |line| serde_json::from_str::<Value>(line).expect("an event")["object"].take();
        events.lines().map(object).collect()
    };
    let started = Instant::now();
    let cut = watch("{fault: lag, duration: 1s}, {fault: cut, nth: 2}");
    // A busy machine only adds to it.
    assert!(started.elapsed() >= Duration::from_secs(1));

    let expired = watch("{fault: expire, name: c}");
    assert_eq!(expired[0]["metadata"]["name"], "b");
    assert_eq!((expired.len(), &expired[1]["code"]), (2, &Value::from(410)));
    assert_eq!(cut, expired[..1]);
}

#[test]
fn an_expired_version_stays_expired_for_its_user_and_resource() {
    let cluster = TestCluster::start(&["--level", "api"]);
    let get = |query: &str| cluster.controller(&["get", "--raw", &format!("{MAPS}?{query}")]);
    let text =
        |list: &Value, field: &str| list["metadata"][field].as_str().expect(field).to_owned();
    // The cut ends a watch that is served, with no event.
    let watch = |version: &str, rules: &str| {
        set(&cluster, rules);
        get(&format!("watch=true&resourceVersion={version}")).ok()
    };
    for name in ["a", "b"] {
        create(&cluster, name).ok();
    }
    let page = get("limit=1").json();
    let old = text(&page, "resourceVersion");
    create(&cluster, "c").ok();
    assert!(watch(&old, "{fault: expire}").contains("too old"));
    assert!(watch(&old, "{fault: cut}").contains("too old"));

    let exact = format!("resourceVersion={old}&resourceVersionMatch=Exact");
    for query in [&exact, &format!("limit=1&continue={}", text(&page, "continue"))] {
        assert!(get(query).err().contains("(Expired)"), "{query}");
        let path = format!("{MAPS}?{query}");
        cluster.kubectl_with(&cluster.kubeconfig, &["get", "--raw", &path], "").ok();
    }
    cluster.controller(&["get", "--raw", &format!("/api/v1/secrets?{exact}")]).ok();

    // An informer lists again from its last version, and watches from the list's.
    let new = text(&get(&format!("resourceVersion={old}")).json(), "resourceVersion");
    create(&cluster, "d").ok();
    assert_eq!(watch(&new, "{fault: cut}").trim(), "");
    set(&cluster, "{fault: staleList, behind: 3}");
    let stale = get("resourceVersion=0").json();
    assert_eq!(stale["items"].as_array().map(Vec::len), Some(1));
    assert_eq!(watch(&text(&stale, "resourceVersion"), "{fault: cut}").trim(), "");
    assert!(watch(&old, "{fault: cut}").contains("too old"));
}

/// `coracle run FLAGS` around the controller and a suite.
fn run_suite(flags: &[&str], suite: &str) -> Answer {
    let directory = tempfile::tempdir().expect("a directory");
    let account = directory.path().join("account.yaml");
    std::fs::write(&account, ACCOUNT).expect("written");
    let mut command = coracle();
    command.env("KUBECTL", require_tool("kubectl")).env("HOME", directory.path());
    command.args([
        "run",
        "--controller-wait=0s",
        "--level",
        "api",
        "--controller-account",
        "default/operator",
    ]);
    command.arg("--apply").arg(account).args(["--controller", CONTROLLER]).args(flags);
    run_within(SEARCH_TIMEOUT, command.args(["--", "sh", "-c", suite]), "")
}

#[test]
fn a_seed_is_shrunk_to_a_rule_that_replays_the_failure() {
    let junit = tempfile::NamedTempFile::new().expect("a file");
    let found = run_suite(
        &["--seeds", "20", "--patience=1s", "--junit", junit.path().to_str().expect("UTF-8")],
        SUITE,
    );
    assert!(std::fs::read_to_string(&junit).expect("written").contains("<failure"));
    assert_eq!(found.code, Some(1), "{found:?}");
    assert!(found.stderr.contains("found 2 secrets"), "{found:?}");
    let rules = Vec::from_iter(found.stdout.lines().filter(|line| line.starts_with("- ")));
    assert_eq!(rules, ["- {fault: crash, verb: create, resource: secrets, nth: 1}"], "{found:?}");
    assert!(found.stdout.contains("default:operator: list nodes"), "{found:?}");

    assert!(found.stderr.contains("--fault '{fault: crash, verb: create"), "{found:?}");

    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, &found.stdout).expect("written");
    let replayed = run_suite(&["--rules", file.path().to_str().expect("UTF-8")], SUITE);
    assert_eq!((replayed.code, replayed.stdout.contains("found 2 secrets")), (Some(1), true));
}

#[test]
fn a_suite_that_hangs_without_faults_is_stopped_and_no_seed_is_tried() {
    let stopped = run_suite(&["--seeds", "3", "--run-timeout", "100ms"], "exec sleep 600");
    assert_eq!(stopped.code, Some(124), "{stopped:?}");
    assert!(stopped.stderr.contains("fails without faults"), "{stopped:?}");
}

#[test]
fn a_leak_that_the_suite_does_not_assert_is_found() {
    let suite = r#"until [ -e "$CORACLE_CONTROLLER_KUBECONFIG.done" ]; do sleep 0.02; done"#;
    let found = run_suite(&["--seeds", "20", "--patience=1s"], suite);
    assert_eq!(found.code, Some(1), "{found:?}");
    assert!(found.stdout.contains("leaked Secret: 2 instead of 1"), "{found:?}");
}

#[test]
fn a_role_is_written_once_the_suite_has_passed_with_it() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("role.yaml");
    run_suite(&["--prove-role", file.to_str().expect("UTF-8")], SUITE).ok();
    let role = std::fs::read_to_string(file).expect("written");
    assert!(
        role.contains("secrets") && role.contains("nodes") && !role.contains("delete"),
        "{role}"
    );
}
