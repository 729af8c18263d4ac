//! Earlier versions of Kubernetes. The trial `verdicts` compares every field with upstream.

use tests::{TestCluster, coracle, require_tool, run};

#[test]
fn resources_fields_validation_and_nodes_follow_the_version() {
    let pod = r#"{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"},
        "spec": {"hostnameOverride": "other", "containers": [{"name": "a", "image": "a"}]}}"#;
    for (version, is_new) in [("1.34", false), ("1.37", true)] {
        let cluster = TestCluster::start(&["--kubernetes-version", version]);
        let kubectl = |line: &str| cluster.kubectl(&Vec::from_iter(line.split(' ')));
        let shown = format!("v{version}.0");
        assert!(kubectl("get --raw /version").ok().contains(&shown));
        assert!(kubectl("get nodes").ok().contains(&shown));
        assert_eq!(kubectl("get mutatingadmissionpolicies").succeeded(), is_new);
        assert_eq!(kubectl("create service clusterip 1st --tcp=80").succeeded(), is_new);
        cluster.apply(pod);
        assert_eq!(kubectl("get pod a -o jsonpath={.spec}").ok().contains("other"), is_new);
        kubectl("wait pod/a --for=condition=Ready").ok();
    }
}

#[test]
fn envtests_variable_chooses_the_version_and_an_impossible_one_is_named() {
    let home = tempfile::tempdir().expect("a directory");
    let ask = |version: &str| {
        let mut command = coracle();
        command.env("ENVTEST_K8S_VERSION", version).env("HOME", home.path());
        command.args(["run", "--level=api", "--"]).arg(require_tool("kubectl"));
        run(command.args(["get", "--raw", "/version"]), "")
    };
    assert!(ask("1.35.2").ok().contains("v1.35.0"));
    assert!(ask("1.29").err().contains("and not 1.29"));
}

#[test]
fn gates_are_judged_by_the_chosen_version() {
    let start = |gate: &str| {
        let flags = ["--level=api", "--kubernetes-version=1.34", "--kube-apiserver-arg", gate];
        run(coracle().arg("run").args(flags).args(["--", "true"]), "")
    };
    start("feature-gates=ImageVolume=false").ok();
    assert!(start("feature-gates=ImageVolume=true").err().contains("ImageVolume"));
}
