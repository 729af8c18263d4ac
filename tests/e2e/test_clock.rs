//! Tests of a test cluster's clock: the timers that follow it, and the parts that stay real.

use serde_json::{Value, json};
use tests::{TestCluster, until};

fn advance(cluster: &TestCluster, arguments: &[&str]) -> Value {
    cluster.test(&[&["clock", "advance", "-o", "json"], arguments].concat(), "").json()
}

fn get(cluster: &TestCluster, object: &str, path: &str) -> String {
    cluster.kubectl(&["get", object, "-o", &format!("jsonpath={{{path}}}")]).ok()
}

#[track_caller]
fn expect(cluster: &TestCluster, object: &str, path: &str, wanted: &str) {
    until(&format!("{wanted:?} at {path} of {object}"), || match get(cluster, object, path) {
        found if found == wanted => Ok(()),
        found => Err(found),
    });
}

fn apply(cluster: &TestCluster, version: &str, kind: &str, name: &str, spec: Value) {
    let object =
        json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec});
    cluster.apply(&object.to_string());
}

/// The image names the rule of [`start`] that the pod follows.
fn template(image: &str, restart: &str) -> Value {
    json!({
        "metadata": {"labels": {"app": image}},
        "spec": {"restartPolicy": restart, "containers": [{"name": "main", "image": image}]},
    })
}

fn start(flags: &[&str]) -> TestCluster {
    let cluster = TestCluster::start(flags);
    let rules = json!({"pods": [
        {"labels": {"app": "succeeds"}, "exit": {"code": 0}},
        {"labels": {"app": "crashes"}, "exit": {"code": 1}},
        {"labels": {"app": "hangs"}, "ready": false},
        {"labels": {"app": "runs"}, "logs": ["started"]},
    ]});
    cluster.test(&["rules", "set", "-"], &rules.to_string()).ok();
    cluster
}

#[test]
fn steps_give_a_cron_job_each_of_its_runs() {
    let cluster = start(&["--clock-start=-6h"]);
    let job = json!({"spec": {"template": template("succeeds", "Never")}});
    let spec = json!({"schedule": "@hourly", "successfulJobsHistoryLimit": 99, "jobTemplate": job});
    apply(&cluster, "batch/v1", "CronJob", "hourly", spec);
    assert_eq!(advance(&cluster, &["now", "--step"])["offsetSeconds"], 0.0);

    // A Job's name ends in its minute. One more hour may begin while the test runs.
    let names = get(&cluster, "jobs", ".items[*].metadata.name");
    let minutes: Vec<u64> =
        names.split(' ').map(|name| name.trim_start_matches("hourly-").parse().unwrap()).collect();
    assert!(minutes.len() >= 6 && minutes.windows(2).all(|two| two[1] - two[0] == 60), "{names}");
    advance(&cluster, &["1s"]);
    let refusal = cluster.test(&["clock", "advance", "now"], "").err();
    assert!(refusal.contains("cannot go back"), "{refusal}");
}

#[test]
fn a_jump_ends_deadlines_and_lifetimes_but_no_heartbeat_or_token() {
    let cluster = start(&[]);
    let token = cluster.kubectl(&["create", "token", "default"]).ok();
    for (app, field) in [("runs", "minReadySeconds"), ("hangs", "progressDeadlineSeconds")] {
        let mut spec = json!({"selector": {"matchLabels": {"app": app}},
            "template": template(app, "Always"), "progressDeadlineSeconds": 1_000_000});
        spec[field] = 3000.into();
        apply(&cluster, "apps/v1", "Deployment", app, spec);
    }
    for (name, field) in
        [("succeeds", "ttlSecondsAfterFinished"), ("late", "activeDeadlineSeconds")]
    {
        let spec = json!({"template": template(name, "Never"), field: 3000});
        apply(&cluster, "batch/v1", "Job", name, spec);
    }
    let mut spec = template("limited", "Always")["spec"].take();
    spec["activeDeadlineSeconds"] = 3000.into();
    apply(&cluster, "v1", "Pod", "limited", spec);
    expect(&cluster, "job/succeeds", ".status.succeeded", "1");
    expect(&cluster, "job/late", ".status.ready", "1");
    expect(&cluster, "pod/limited", ".status.phase", "Running");
    expect(&cluster, "deployment/runs", ".status.readyReplicas", "1");
    assert_eq!(get(&cluster, "deployment/runs", ".status.availableReplicas"), "");
    let scheduled = r#".items[?(@.reason=="Scheduled")].reason"#;
    expect(&cluster, "events", scheduled, &["Scheduled"; 5].join(" "));

    let recent_log = || cluster.kubectl(&["logs", "deployment/runs", "--since=1h"]).ok();
    assert_eq!(recent_log(), "started\n");

    advance(&cluster, &["48h"]);
    assert_eq!(recent_log(), "");
    expect(&cluster, "deployment/runs", ".status.availableReplicas", "1");
    let progress = r#".status.conditions[?(@.type=="Progressing")].reason"#;
    expect(&cluster, "deployment/hangs", progress, "ProgressDeadlineExceeded");
    expect(&cluster, "jobs", ".items[*].metadata.name", "late");
    let failure = r#".status.conditions[?(@.type=="Failed")].reason"#;
    expect(&cluster, "job/late", failure, "DeadlineExceeded");
    expect(&cluster, "pod/limited", ".status.reason", "DeadlineExceeded");
    expect(&cluster, "events", scheduled, "");

    assert!(!get(&cluster, "events", ".items[*].reason").contains("NodeNotReady"));
    let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview",
        "spec": {"token": token.trim()}});
    let create = ["create", "--validate=false", "-o", "json", "-f", "-"];
    let answer = cluster.kubectl_with(&cluster.kubeconfig, &create, &review.to_string()).json();
    assert_eq!(answer["status"]["authenticated"], true, "{answer}");
}

#[test]
fn steps_pass_back_offs_and_tolerations() {
    let cluster = start(&[]);
    let spec = json!({"template": template("crashes", "Never"), "backoffLimit": 6});
    apply(&cluster, "batch/v1", "Job", "retries", spec);
    let mut pod = template("crashes", "Always");
    (pod["apiVersion"], pod["kind"]) = ("v1".into(), "Pod".into());
    pod["metadata"]["name"] = "loops".into();
    pod["spec"]["tolerations"] =
        json!([{"key": "drain", "effect": "NoExecute", "tolerationSeconds": 3000}]);
    cluster.apply(&pod.to_string());

    advance(&cluster, &["20m", "--step"]);
    expect(&cluster, "job/retries", ".status.failed", "7");
    let restarts = get(&cluster, "pod/loops", ".status.containerStatuses[0].restartCount");
    assert!(restarts.parse::<u32>().unwrap() >= 7, "{restarts}");

    cluster.kubectl(&["taint", "nodes", "--all", "drain:NoExecute"]).ok();
    advance(&cluster, &["30m", "--step"]);
    let loops = r#".items[?(@.metadata.name=="loops")].metadata.name"#;
    assert_eq!(get(&cluster, "pods", loops), "loops");
    advance(&cluster, &["30m"]);
    expect(&cluster, "pods", loops, "");
}
