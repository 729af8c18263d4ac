//! Clusters in the background: `up -d`, `down`, `ls`, `rm`, `cluster set`, sudo, and the name `kind`.

use std::net::TcpListener;

use tests::{Shell, eventually, install, leftovers, shims, tag};

/// The environment that sudo gives to a command of `nobody`, whose home is `user`.
const SUDO: &str = "SUDO_UID=65534 SUDO_GID=65534 SUDO_HOME=$HOME/user";
const AS_USER: &str = "HOME=$HOME/user setpriv --reuid 65534 --regid 65534 --clear-groups";
/// Starts a process like the shim of a cluster that has the same path in a container.
const FOREIGN_SHIM: &str = r#"mkfifo ready hold; echo 'echo >ready; read line <hold' >shim
    sandbox=$HOME/clusters/e2e/data/runtime/sandboxes/$(printf %064d 0)
    unshare -m sh -ec "mount -t tmpfs x clusters; mkdir -p $sandbox; exec sh shim $sandbox" &
    trap "kill $! || :" EXIT; read <ready"#;
const ENDS_BY_SIGTERM: &str = "trap - EXIT; kill $!; wait $! || test $? = 143";

#[test]
fn a_cluster_comes_back_with_its_settings_and_keeps_them_if_new_ones_fail() {
    let shell = Shell::new();
    assert!(shell.ok("coracle up -d --runtime hollow --nodes 2").starts_with("ready in "));
    let log = shell.ok("coracle logs");
    assert!(log.contains("ready in ") && !log.contains("Ctrl-C"), "{log}");
    shell.ok(
        "kubectl create configmap kept; coracle down; coracle up -d; kubectl get configmap kept",
    );
    let listed = shell.run("coracle ls -o json").json();
    let facts = ["name", "nodes", "runtime", "current"].map(|field| listed[0][field].to_string());
    assert_eq!(facts.join(" "), r#""coracle" 2 "hollow" true"#);

    let _taken = TcpListener::bind("0.0.0.0:7000").expect("the network is this test's");
    shell.refuses("coracle cluster set coracle -- --nodes none", "--nodes");
    shell.refuses(
        "coracle cluster set coracle -- --gateway-port 9000",
        "add --gateway, or remove what needs it: --gateway-port",
    );
    shell.refuses("coracle cluster set coracle -- --secure-port 7000", "the port is in use");
    shell.refuses("coracle cluster set coracle -- --insecure-port 7000", "the port is in use");
    shell.ok("echo '{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}' >policy");
    let unwritable = "--audit-policy-file policy --audit-log-path /proc/log";
    shell.refuses(&format!("coracle cluster set coracle -- {unwritable}"), "runs again");
    assert_eq!(shell.ok("coracle cluster set coracle --unset nodes"), "--runtime=hollow");
    eventually("the end of the former nodes", || {
        !shell.ok("kubectl get nodes").contains("hollow-")
    });
    shell.ok("kubectl get configmap kept; coracle rm");
    assert_eq!(shell.ok("kubectl config get-contexts -o name; ls /var/lib"), "");
}

#[test]
fn a_script_without_a_terminal_gets_the_whole_announcement() {
    let shell = Shell::new();
    shell.ok("setsid --fork coracle up --runtime none </dev/null >log 2>&1");
    eventually("the last line", || shell.ok("cat log").contains("Ctrl-C stops the cluster"));
    shell.ok("coracle down");
}

#[test]
fn a_failed_start_leaves_nothing_and_foreign_files_stay() {
    let shell = Shell::new();
    for place in ["", "--cluster dev"] {
        shell.refuses(
            &format!("coracle up -d {place} --runtime none --token-auth-file gone"),
            "/gone",
        );
    }
    assert_eq!(
        shell.ok(
            "ls /var/lib; ls clusters; mkdir work clusters/dev; touch {work,clusters/dev}/marker"
        ),
        ""
    );
    shell.refuses("coracle up -d --data-dir work", "marker");
    shell.refuses("coracle up -d --cluster dev", "not a Coracle cluster");
    shell.refuses("coracle rm --data-dir work", "no cluster");
    shell.refuses("coracle rm dev", "no cluster");
    assert_eq!(shell.ok("ls work; ls clusters/dev"), "marker\nmarker");
}

#[test]
fn the_user_behind_sudo_gets_the_context_and_root_follows_no_link_of_theirs() {
    let shell = Shell::new();
    shell.ok("chmod 755 .; install -d -o 65534 -g 65534 user user/.kube; mkdir -m 700 closed");
    shell.ok("echo '{}' >closed/marker; ln -s $HOME/closed/marker user/.kube/config");
    shell.refuses(&format!("{SUDO} coracle up -d --runtime none"), "Permission denied");
    shell.ok(&format!("rm user/.kube/config; {SUDO} coracle up -d --runtime none"));
    assert_eq!(shell.ok("cat closed/marker; stat -c '%u %a' user/.kube/config"), "{}\n65534 600");
    shell.ok("kubectl --kubeconfig user/.kube/config get namespace default");
    install(&shell.home().join("user"));
    shell.refuses(&format!("{AS_USER} user/coracle rm"), "sudo");
    shell.ok(&format!("{SUDO} coracle rm"));
    assert_eq!(
        shell.ok(
            "ls user/.kube; kubectl --kubeconfig user/.kube/config config get-contexts -o name"
        ),
        "config"
    );
}

#[test]
fn kinds_file_gives_its_nodes_and_the_internal_kubeconfig_works_on_them() {
    let shell = Shell::new();
    shell.ok("printf 'kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\nnodes:
- {role: worker, image: \"node:v1.20.0\", extraMounts: [{hostPath: ./new/dir, containerPath: /new}]}
- role: control-plane' >kind.yaml");
    shell.refuses("kind create cluster --config kind.yaml", "CORACLE_ANY_NODE_IMAGE=1");
    shell.ok("test ! -e new; CORACLE_ANY_NODE_IMAGE=1 kind create cluster --config kind.yaml");
    assert_eq!(shell.ok("kind get nodes"), "kind-control-plane\nkind-worker");
    let taints = "kubectl get node kind-control-plane -o jsonpath={..taints[*].key}";
    assert_eq!(shell.ok(taints), "node-role.kubernetes.io/control-plane");
    shell.ok("kind get kubeconfig --internal >new/dir/config; cp $(command -v kubectl) new/dir");
    shell.ok("coracle node exec kind-worker -- /new/kubectl --kubeconfig /new/config get nodes");
    // The same file fits the cluster again, without the variable and without a restart.
    assert!(shell.ok("coracle up -d --cluster kind --config kind.yaml").contains("runs already"));
    assert_eq!(shell.ok("kind --version"), format!("kind version {}", shell.ok("kind version -q")));
}

#[test]
fn without_root_kind_refuses_a_limit_and_an_address_that_cannot_work() {
    let shell = Shell::new();
    tests::require_user_namespaces();
    shell.ok("chmod 755 .; mkdir user clusters; chown 65534:65534 user clusters");
    install(&shell.home().join("user"));
    let kind = format!("{AS_USER} user/coracle kind");
    shell.ok("printf 'kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4
kubeadmConfigPatches: [\"{kind: KubeletConfiguration, podPidsLimit: 99}\"]' >kind.yaml");
    shell.refuses(&format!("{kind} create cluster --config kind.yaml"), "no pod could start");

    shell.ok(&format!("{kind} create cluster --name hub"));
    let internal = format!("{kind} get kubeconfig --name hub --internal");
    let said = shell.ok(&format!("{internal} 2>&1 >/dev/null"));
    assert!(said.contains("only within this cluster"), "{said}");
    shell.ok(&format!("{kind} create cluster --name spoke"));
    shell.refuses(&internal, "also the internal address of cluster \"spoke\"");
    shell.ok(&format!("{kind} delete clusters --all"));
}

#[test]
fn a_removal_ends_the_pods_of_a_killed_cluster() {
    let shell = Shell::new();
    shell.ok(
        "coracle up -d --cluster e2e --runtime containers; kubectl run web --image coracle/hello:1",
    );
    eventually("the pod", || {
        shell.ok("kubectl get pod web -o jsonpath={.status.phase}") == "Running"
    });
    let data_dir = shell.home().join("clusters/e2e/data");
    let tag = tag(&data_dir).expect("it has a pod network");
    shell.ok("kill -9 $(cat clusters/e2e/data/lock); flock clusters/e2e/data/lock true");
    assert_eq!(shims(&data_dir).len(), 1);
    shell.ok(&format!("{FOREIGN_SHIM}\ncoracle rm e2e\n{ENDS_BY_SIGTERM}"));
    assert_eq!(leftovers(&data_dir, &tag), Vec::<String>::new());
}

#[test]
fn kind_loads_an_image_and_deletes_a_killed_cluster() {
    let shell = Shell::new();
    shell.refuses("kind create cluster --image kindest/node:v1.20.0", "1.20");
    shell.ok("KIND_CLUSTER_NAME=e2e kind create cluster --wait 1m");
    assert_eq!(shell.ok("kind get clusters; kubectl config current-context"), "e2e\nkind-e2e");
    assert_eq!(shell.run("kind create cluster --name e2e").code, Some(1));
    shell.ok(
        "coracle image export coracle/hello:1 hello.tar; kind load image-archive hello.tar -n e2e --nodes=",
    );
    shell.ok("kubectl run web --image coracle/hello:1");
    eventually("the pod", || {
        shell.ok("kubectl get pod web -o jsonpath={.status.phase}") == "Running"
    });

    shell.ok("kill -9 $(cat clusters/e2e/data/lock); flock clusters/e2e/data/lock true");
    shell.ok("kind delete cluster --name e2e");
    shell.ok("kind delete cluster --name e2e");
    assert_eq!(shell.ok("kind get clusters; kubectl config get-contexts -o name; ls clusters"), "");
}

#[test]
fn a_cluster_keeps_its_version_of_kubernetes_and_can_only_raise_it() {
    let shell = Shell::new();
    shell.ok("coracle up -d --runtime hollow --kubernetes-version 1.35");
    shell.ok("coracle up -d --runtime hollow --nodes 2");
    assert!(shell.ok("kubectl get --raw /version").contains("v1.35.0"));
    shell.refuses("coracle up -d --runtime hollow --kubernetes-version 1.34", "cannot go back");
    shell.ok("coracle up -d --runtime hollow --kubernetes-version 1.36");
    assert!(shell.ok("kubectl get --raw /version").contains("v1.36.0"));
    shell.ok("coracle rm");
}
