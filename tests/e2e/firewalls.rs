//! Pods beside other firewalls, and on a link with a small MTU. Each test has a network of its own.

use std::net::{TcpListener, UdpSocket};
use std::process::Command;
use std::time::Duration;

use nix::sys::socket::getsockopt;
use nix::sys::socket::sockopt::TcpMaxSeg;
use serde_json::json;
use tests::{Cluster, HOST_ADDRESS, Namespace, Up, coracle, eventually, ip, isolate_run, run};

use crate::pod_network::{call, kubectl, running, shows};

const OUTSIDE: &str = "198.51.100.2";
/// Wait for a datagram that may be dropped.
const SILENCE: Duration = Duration::from_millis(100);

#[track_caller]
pub fn shell(script: &str) -> String {
    run(Command::new("sh").args(["-ec", script]), "").ok()
}

/// Sets up a firewall as ufw does: answers come in, and nothing else does or is forwarded.
pub fn close(iptables: &str) {
    tests::require_tool(iptables);
    shell(&format!(
        "{iptables} -A INPUT -i lo -j ACCEPT
         {iptables} -A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
         {iptables} -A INPUT -i host0 -p ipv6-icmp -j ACCEPT
         {iptables} -P INPUT DROP
         {iptables} -P FORWARD DROP"
    ));
}

/// Takes `nft` from this thread and what it starts. It stays at hand as `/run/tool`.
fn hide_nft() {
    isolate_run();
    shell(
        r#"cp "$(command -v nft)" /run/tool
        while nft=$(PATH=$PATH:/usr/sbin:/sbin:/usr/local/sbin:/usr/bin which nft); do
            mount --bind /dev/null "$nft"
        done"#,
    );
}

fn start_pod(cluster: &Cluster, name: &str, ports: serde_json::Value) -> (String, Namespace) {
    let container = json!({"name": name, "image": "coracle/hello:1", "ports": ports});
    let overrides =
        json!({"spec": {"containers": [container], "terminationGracePeriodSeconds": 0}});
    kubectl(cluster, &format!("run {name} --image=any --overrides={overrides}")).ok();
    running(cluster, name)
}

/// A host that has no route to pods, so that it answers only those that are masqueraded.
fn world() -> (Namespace, TcpListener) {
    let outside = Namespace::host(2);
    let listener = outside.enter(|| TcpListener::bind((OUTSIDE, 80)).expect("a free port"));
    (outside, listener)
}

fn connects(address: &str) -> bool {
    let address = address.parse().expect("an address");
    std::net::TcpStream::connect_timeout(&address, 3 * SILENCE).is_ok()
}

#[test]
fn pods_pass_firewalls_also_after_a_reload_and_without_nft() {
    let (up, (outside, _server)) = (Up::containers().on_all_addresses(), world());
    hide_nft();
    close("iptables-nft");
    let mut cluster = up.start();
    let (web, _) = start_pod(&cluster, "web", json!([{"containerPort": 8080, "hostPort": 8000}]));
    let (guarded, _) = start_pod(&cluster, "guarded", json!([]));
    let (_, client) = start_pod(&cluster, "client", json!([]));
    kubectl(&cluster, "expose pod web --port=8080 --cluster-ip=10.96.0.80").ok();
    let policy = json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": "none"},
        "spec": {"podSelector": {"matchLabels": {"run": "guarded"}}},
    });
    cluster.kubectl_with(&["create", "-f", "-"], &policy.to_string()).ok();
    let all_works = || {
        client.enter(|| {
            shows("hello from web", || call("10.96.0.80:8080"));
            shows("hello from web", || call(&format!("{web}:8080")));
            eventually("the API", || connects("10.96.0.1:443"));
            eventually("the world", || connects(&format!("{OUTSIDE}:80")));
            shows("timed out", || call(&format!("{guarded}:8080")));
        });
        shows("10.96.0.80", || kubectl(&cluster, "exec client -- nslookup web").stdout);
        outside.enter(|| shows("hello from web", || call(&format!("{HOST_ADDRESS}:8000"))));
    };
    all_works();

    // Other firewalls take the place of the first, while all rules of the cluster are gone.
    shell(
        "/run/tool 'flush ruleset; add table inet mine
         add chain inet mine forward { type filter hook forward priority 0; policy drop; }'",
    );
    close("iptables-legacy");
    all_works();

    let _private = TcpListener::bind((HOST_ADDRESS, 22)).expect("a free port");
    outside.enter(|| {
        ip(&format!("route add {web} via {HOST_ADDRESS}"));
        assert!(!connects(&format!("{HOST_ADDRESS}:22")), "the host stays closed");
        assert!(!connects(&format!("{web}:8080")), "so does the way to pods");
    });
    let rules = || shell("/run/tool list ruleset; iptables-legacy -S");
    assert!(rules().contains("-A FORWARD -i cora-"), "{}", rules());
    cluster.kill();
    run(coracle().args(["clean", "--data-dir"]).arg(&cluster.data_dir), "").ok();
    let left = rules();
    assert!(!left.contains("cora") && left.contains("-P FORWARD DROP"), "{left}");
}

#[test]
fn a_pod_gets_the_hosts_mtu_and_the_flows_of_its_udp_port() {
    let (up, (outside, server)) = (Up::containers().on_all_addresses(), world());
    ip("link set host0 mtu 1400");
    let cluster = up.start();
    start_pod(&cluster, "first", json!([])); // From here on the host tracks connections.
    let sender = outside.enter(|| UdpSocket::bind((OUTSIDE, 0)).expect("a free port"));
    let arrives_at = |socket: UdpSocket| {
        socket.set_read_timeout(Some(SILENCE)).expect("not zero");
        eventually("a datagram", || {
            sender.send_to(b"?", (HOST_ADDRESS, 8125)).expect("a route");
            socket.recv(&mut [0]).is_ok()
        });
    };
    let listen = || UdpSocket::bind("0.0.0.0:8125").expect("a free port");
    arrives_at(listen());
    let port = json!([{"containerPort": 8125, "hostPort": 8125, "protocol": "UDP"}]);
    let (_, pod) = start_pod(&cluster, "agent", port);
    arrives_at(pod.enter(listen));
    let link = pod.enter(|| ip("link show eth0"));
    assert!(link.contains("mtu 1400"), "{link}");
    ip("link set host0 mtu 1300");
    let route = start_pod(&cluster, "later", json!([])).1.enter(|| ip("route show default"));
    assert!(route.contains("mtu 1300"), "{route}");
    pod.enter(|| eventually("the world", || connects(&format!("{OUTSIDE}:80"))));
    let segment =
        getsockopt(&server.accept().expect("a connection").0, TcpMaxSeg).expect("a socket");
    assert!((1200..=1260).contains(&segment), "segments of {segment} bytes after the MTU fell");
    kubectl(&cluster, "delete pod agent").ok();
    arrives_at(listen());
}
