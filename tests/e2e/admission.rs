//! Admission with stock kubectl.

use tests::{Up, eventually};

const WEB: &str = "
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec: {containers: [{name: web, image: 'coracle/hello:1'}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: one}
spec: {hard: {pods: 1}}
";

#[test]
fn a_drain_respects_the_budget_and_frees_the_quota() {
    let cluster = Up::hollow().start();
    cluster.kubectl_with(&["create", "-f", "-"], WEB).ok();
    let get = |object| cluster.kubectl(&["get", object, "-o", "json"]).json();
    eventually("the pod is counted", || get("quota/one")["status"]["used"]["pods"] == "1");
    assert!(cluster.kubectl(&["run", "more", "--image=i"]).err().contains("exceeded quota: one"));
    eventually("the pod is healthy", || get("pdb/web")["status"]["currentHealthy"] == 1);
    let evict = ["create", "--raw", "/api/v1/namespaces/default/pods/web/eviction", "-f", "-"];
    assert!(cluster.kubectl_with(&evict, "{}").err().contains("disruption budget"));
    cluster.kubectl(&["patch", "pdb/web", "-p", r#"{"spec":{"minAvailable":0}}"#]).ok();
    eventually("the pod may go", || get("pdb/web")["status"]["disruptionsAllowed"] == 1);
    let pod = get("pod/web");
    cluster.kubectl(&["drain", pod["spec"]["nodeName"].as_str().unwrap(), "--force"]).ok();
    eventually("the quota is free", || get("quota/one")["status"]["used"]["pods"] == "0");
}

#[test]
fn a_chosen_plugin_runs_and_admission_reaches_the_audit_log() {
    let directory = tempfile::tempdir().unwrap();
    let (policy, log) = (directory.path().join("policy"), directory.path().join("log"));
    std::fs::write(
        &policy,
        "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]",
    )
    .unwrap();
    let cluster = Up::hollow()
        .arg("--enable-admission-plugins=AlwaysPullImages")
        .arg(format!("--audit-policy-file={}", policy.display()))
        .arg(format!("--audit-log-path={}", log.display()))
        .start();
    cluster.kubectl(&["label", "ns/default", "pod-security.kubernetes.io/audit=restricted"]).ok();
    let pod = cluster.kubectl(&["run", "p", "--image=i:1", "-o", "json"]).json();
    assert_eq!(pod["spec"]["containers"][0]["imagePullPolicy"], "Always");
    eventually("the violation is audited", || {
        std::fs::read_to_string(&log).is_ok_and(|log| log.contains("/audit-violations"))
    });
}
