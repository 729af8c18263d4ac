//! The machine's ways to isolated nodes: their addresses, load balancers and changing ports. Each test has a network
//! of its own.

use std::net::TcpListener;
use std::process::Command;

use tests::{
    Cluster, HOST_ADDRESS, Namespace, Shell, Up, as_nobody, eventually, get, ip, run, until,
};

use crate::pod_network::kubectl;
use crate::rootless::{Installed, prepare_host};

/// Starts a pod behind a load balancer of the same name, and returns the first address of that.
fn deploy(cluster: &Cluster, name: &str, port: u16) -> String {
    kubectl(cluster, &format!("run {name} --image=coracle/hello:1 --labels=app={name}")).ok();
    kubectl(cluster, &format!("create service loadbalancer {name} --tcp={port}:8080")).ok();
    let addresses = || cluster.field(&["service", name], "{.status.loadBalancer.ingress[*].ip}");
    eventually("an address", || !addresses().is_empty());
    addresses().split(' ').next().expect("a first word").to_owned()
}

fn await_pod(address: &str, name: &str) {
    eventually(&format!("{name} at {address}"), || {
        get(address).is_ok_and(|page| page.body.contains(name))
    });
}

fn node_port(cluster: &Cluster, name: &str) -> String {
    cluster.field(&["service", name], "{.spec.ports[0].nodePort}")
}

#[test]
fn only_the_machine_reaches_each_cluster_of_root() {
    let up = Up::containers().arg("--isolated");
    let visitor = Namespace::host(77);
    let routes = || run(Command::new("ip").arg("route"), "").ok();
    let before = routes();
    let mut clusters = [up.start(), up.start()];
    let mut address = String::new();
    for (cluster, name) in clusters.iter().zip(["apples", "pears"]) {
        address = deploy(cluster, name, 80);
        await_pod(&format!("{address}:80"), name);
        let node = cluster.field(&["nodes"], "{.items[0].status.addresses[0].address}");
        await_pod(&format!("{node}:{}", node_port(cluster, name)), name);
    }

    std::fs::write("/proc/sys/net/ipv4/ip_forward", "1").expect("the test's own network");
    visitor.enter(|| {
        ip(&format!("route add {address} via {HOST_ADDRESS}"));
        assert!(get(&format!("{address}:80")).is_err());
    });

    clusters.iter_mut().for_each(Cluster::kill);
    until(&format!("the machine's former routes, {before:?}"), || {
        let now = routes();
        if now == before { Ok(()) } else { Err(now) }
    });
    // The second keeps its network, although the usual one is free now.
    clusters[1].restart();
    await_pod(&format!("{address}:80"), "pears");
    clusters[0].restart();
}

#[test]
fn load_balancers_and_new_ports_open_on_loopback_without_root() {
    prepare_host();
    let installed = Installed::new();
    let cluster = Up::containers().as_nobody(installed.binary()).arg("--isolated").start();
    for (name, port, on_machine) in
        [("apples", 8090, 8090), ("pears", 8090, 8090), ("plums", 80, 8080)]
    {
        await_pod(&format!("{}:{on_machine}", deploy(&cluster, name, port)), name);
    }

    let port = |line: &str| {
        let mut command = as_nobody(installed.binary());
        run(command.args(["port", "--data-dir"]).arg(&cluster.data_dir).args(line.split(' ')), "")
    };
    let target = node_port(&cluster, "apples");
    port(&format!("add 7001:{target}")).ok();
    port(&format!("add 7002:{target}")).ok();
    await_pod("127.0.0.1:7001", "apples");
    let _taken = TcpListener::bind("127.0.0.1:7004").expect("a free port");
    assert!(port(&format!("add 7003:{target} 7004:{target}")).err().contains("127.0.0.1:7004"));
    port("rm 7001").ok();
    assert!(get("127.0.0.1:7001").is_err() && get("127.0.0.1:7003").is_err());
    await_pod("127.0.0.1:7002", "apples");
    assert_eq!(port("ls").ok().lines().count(), 2);
}

#[test]
fn a_gateway_is_explained_at_the_port_that_reaches_it_without_root() {
    prepare_host();
    let installed = Installed::new();
    let definitions = installed.binary().with_file_name("definitions.yaml");
    std::fs::write(&definitions, include_str!("gateway/definitions.yaml")).expect("written");
    let up = Up::containers().as_nobody(installed.binary()).arg("--isolated").arg("--gateway");
    let cluster = up.arg(format!("--gateway-definitions={}", definitions.display())).start();
    deploy(&cluster, "app", 80);
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/gateway.yaml");
    cluster.kubectl(&["apply", "-f", example]).ok();
    let address = || cluster.field(&["gateway", "web"], "{.status.addresses[*].value}");
    eventually("an address on loopback", || address().starts_with("127."));
    let url = format!("http://{}:8080", address().split(' ').next().expect("a first word"));
    eventually("a way to the pod", || {
        let mut command = as_nobody(installed.binary());
        command.args(["explain", url.as_str(), "-HHost:app.localhost", "--data-dir"]);
        run(command.arg(&cluster.data_dir), "").succeeded()
    });
}

#[test]
fn ports_change_on_nodes_that_are_not_isolated_and_stay_after_a_kill() {
    let shell = Shell::new();
    shell.ok("coracle up -d --runtime containers --nodes 2
        kubectl run apples --image coracle/hello:1 --labels app=apples
        kubectl create service nodeport apples --tcp 80:8080 --node-port 30080
        coracle port add 7001:30080 7002:30080@2 7003:30080");
    await_pod("127.0.0.1:7001", "apples");
    await_pod("127.0.0.1:7002", "apples");
    assert_eq!(shell.ok("coracle port rm 7001 2>&1"), "removed 7001:30080");
    for change in ["add 7004:8080", "rm 7004"] {
        let output = shell.ok(&format!("coracle port {change} 2>&1"));
        assert!(output.contains("hostPort 8080 keeps it where it is"), "{output}");
    }
    assert!(get("127.0.0.1:7001").is_err());
    shell.ok(
        "kill -KILL $(</var/lib/coracle/lock); flock /var/lib/coracle/lock true; coracle start",
    );
    await_pod("127.0.0.1:7002", "apples");
    await_pod("127.0.0.1:7003", "apples");
}

#[test]
fn too_many_published_ports_are_refused_and_the_api_goes_on() {
    let shell = Shell::new();
    shell.ok("ulimit -n 1024; coracle up -d --isolated");
    let add = |last: u16| format!("coracle port add $(seq 30001 {last} | sed 's/.*/&:&/')");
    shell.refuses(&add(30200), "93 published ports at most");
    shell.ok(&add(30093));
    shell.ok("kubectl get --raw /livez --request-timeout 60s");
}
