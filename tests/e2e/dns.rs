//! DNS of a cluster and alone, asked with dig. Needs root.

use std::process::Command;

use serde_json::json;
use tests::{Cluster, Process, Shell, Up, coracle, eventually, require_tool, run, until};

/// Waits until `dig +short` prints `expected`.
fn resolves(arguments: &str, expected: &str) {
    until(arguments, || {
        let answer = run(
            Command::new(require_tool("dig"))
                .args(["+short", "+time=1", "+tries=1"])
                .args(arguments.split(' ')),
            "",
        );
        (answer.stdout.trim() == expected).then_some(()).ok_or(answer)
    });
}

fn system(cluster: &Cluster, line: &str) -> String {
    cluster.kubectl(&format!("-n kube-system {line}").split(' ').collect::<Vec<_>>()).stdout
}

fn set_corefile(cluster: &Cluster, text: &str) {
    let patch = json!({"data": {"Corefile": text, "extra": "192.0.2.1 a.test"}}).to_string();
    let arguments = ["-n", "kube-system", "patch", "configmap", "coredns", "-p", &patch];
    eventually("the ConfigMap", || cluster.kubectl(&arguments).succeeded());
}

#[test]
fn names_follow_services_and_the_config_map() {
    let cluster = Up::containers().start();
    let server = until("the server's address", || {
        system(&cluster, "get endpointslice kube-dns -o jsonpath={.endpoints[0].addresses[0]}")
            .parse::<std::net::Ipv4Addr>()
    });
    system(&cluster, "run p --image=coracle/hello:1 --restart=Never -- cat /etc/resolv.conf");
    system(&cluster, "create service clusterip web --tcp=80 --clusterip=10.96.0.80");
    resolves(&format!("@{server} web.kube-system.svc.cluster.local"), "10.96.0.80");
    resolves(&format!("@{server} +tcp -x 10.96.0.10"), "kube-dns.kube-system.svc.cluster.local.");
    system(&cluster, "delete service web");
    resolves(&format!("@{server} web.kube-system.svc.cluster.local"), "");
    eventually("the pod's resolv.conf", || {
        system(&cluster, "logs p").contains("nameserver 10.96.0.10")
    });

    // A Corefile without `prometheus` leaves the pod alone, which its editor deletes next.
    let uid = || system(&cluster, "get pods -l k8s-app=kube-dns -o jsonpath={..metadata.uid}");
    let first_uid = uid();
    set_corefile(&cluster, ".:53 {\n  hosts /etc/coredns/extra\n}");
    resolves(&format!("@{server} a.test"), "192.0.2.1");
    set_corefile(&cluster, ".:53 {\n  hots\n}");
    eventually("the event", || {
        system(&cluster, "get events").contains("Corefile:2: hots: no such plugin")
    });
    resolves(&format!("@{server} a.test"), "192.0.2.1");
    assert_eq!(uid(), first_uid);

    system(&cluster, "set selector service kube-dns k8s-app=kube-dns");
    eventually("the hand-over", || system(&cluster, "get endpointslice kube-dns").is_empty());
}

#[test]
fn with_k3ss_settings_names_follow_the_nodes() {
    let shell = Shell::new().with_data_dir("data");
    let kubectl = "kubectl --kubeconfig data/admin.kubeconfig";
    shell.start("coracle server --k3s-defaults --disable traefik,servicelb --node-name one");
    let addresses = json!([{"type": "InternalIP", "address": "192.0.2.77"}]);
    let node = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": "far"}, "status": {"addresses": addresses},
    });
    shell.ok(&format!("{kubectl} create -f - <<<'{node}'"));
    resolves("@10.43.0.10 far", "192.0.2.77");
    shell.ok(&format!("{kubectl} delete node far"));
    eventually("the name goes with its Node", || {
        let get = "-n kube-system get configmap coredns -o jsonpath={.data.NodeHosts}";
        let hosts = shell.ok(&format!("{kubectl} {get}"));
        hosts.contains(" one ") && !hosts.contains(" far ")
    });
    shell.ok("coracle down");
}

#[test]
fn alone_it_reloads_its_corefile_and_answers_from_the_address_asked() {
    tests::isolate_network();
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let corefile = directory.path().join("Corefile");
    let write = |address: &str| {
        let text = format!(". {{\nreload 2s\nhosts /dev/null {{ {address} a.test }}\n}}");
        std::fs::write(&corefile, text).expect("writable");
    };
    let command = || {
        let mut command = coracle();
        command.args(["dns", "-dns.port=1053", "-conf"]).arg(&corefile);
        command
    };
    write("192.0.2.1");
    let _server = Process::start(command());
    resolves("@127.0.0.2 -p 1053 a.test", "192.0.2.1");
    let second = run(&mut command(), "").err();
    assert!(second.contains("Corefile:1: cannot listen on"), "{second}");
    write("192.0.2.2");
    resolves("@127.0.0.1 -p 1053 a.test", "192.0.2.2");
}
