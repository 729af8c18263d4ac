//! Policies through a pod's whole life, and a host that is no router. Each test has a network of its own.

use std::fs;
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use serde_json::{Value, json};
use tests::{Cluster, HOST_ADDRESS, Namespace, Up, coracle, eventually, ip, run};

use crate::firewalls::shell;
use crate::pod_network::{call, kubectl, running, shows};

const FORWARDING: &str = "/proc/sys/net/ipv4/ip_forward";
/// Wait for a connection that may be dropped.
const SILENCE: Duration = Duration::from_millis(300);

fn connects(address: &str) -> bool {
    TcpStream::connect_timeout(&address.parse().expect("an address"), SILENCE).is_ok()
}

fn start_pod(cluster: &Cluster, name: &str, mut container: Value) -> (String, Namespace) {
    container["name"] = json!(name);
    container["image"] = json!("coracle/hello:1");
    let overrides =
        json!({"spec": {"containers": [container], "terminationGracePeriodSeconds": 2}});
    kubectl(cluster, &format!("run {name} --image=any --overrides={overrides}")).ok();
    running(cluster, name)
}

/// The fields of a container that may send from any address.
fn network_admin() -> Value {
    json!({"securityContext": {"capabilities": {"add": ["NET_ADMIN"]}}})
}

/// A host at `network`.2 behind an interface of this one, with a listener on port 80.
fn neighbour(link: &str, network: &str) -> (Namespace, TcpListener) {
    let host = Namespace::empty();
    ip(&format!("link add {link} up type veth peer name eth0 netns {}", host.path()));
    ip(&format!("address add {network}.1/24 dev {link}"));
    let listener = host.enter(|| {
        ip(&format!("address add {network}.2/24 dev eth0\nlink set eth0 up"));
        ip(&format!("route add default via {network}.1"));
        TcpListener::bind((format!("{network}.2"), 80)).expect("a free port")
    });
    (host, listener)
}

fn sysctl(path: &str) -> String {
    fs::read_to_string(path).expect("a sysctl").trim().to_owned()
}

#[test]
fn a_host_that_did_not_forward_forwards_for_the_cluster_only() {
    let up = Up::containers().on_all_addresses();
    fs::write(FORWARDING, "0").expect("a network of our own");
    let ((lan, _lan), (_vpn, _private)) =
        (neighbour("lan", "192.0.2"), neighbour("vpn", "203.0.113"));
    let mut cluster = up.start();
    eventually("forwarding", || sysctl(FORWARDING) == "1");
    cluster.kill();
    shell("nft flush ruleset");
    cluster.restart();
    let (web, in_web) =
        start_pod(&cluster, "web", json!({"ports": [{"containerPort": 8080, "hostPort": 8000}]}));
    kubectl(&cluster, "expose pod web --port=8080 --cluster-ip=10.96.0.80 --type=NodePort").ok();
    let node_port = cluster.field(&["service", "web"], "192.0.2.1:{.spec.ports[0].nodePort}");
    in_web.enter(|| eventually("the world", || connects("203.0.113.2:80")));
    let (guest, _guest) = neighbour("docker0", "172.17.0");
    guest.enter(|| eventually("the way of a container", || connects("203.0.113.2:80")));
    lan.enter(|| {
        shows("hello from web", || call(&node_port));
        shows("hello from web", || call("192.0.2.1:8000"));
        for closed in ["203.0.113.2:80", &format!("{web}:8080"), "10.96.0.80:8080", "10.96.0.1:443"]
        {
            assert!(!connects(closed), "{closed}");
        }
    });
    ip("link delete docker0");
    cluster.kill();
    run(coracle().args(["clean", "--data-dir"]).arg(&cluster.data_dir), "").ok();
    assert_eq!(sysctl(FORWARDING), "0");
    let left = shell("nft list tables; ip link");
    assert!(!left.contains("cora"), "{left}");
}

/// CVE-2020-10749, CVE-2020-8558, CVE-2025-67499 and CVE-2019-9946.
#[test]
fn pods_and_their_host_ports_get_nothing_of_the_host() {
    let up = Up::containers().on_all_addresses();
    let ((lan, _lan), (_vpn, _other)) =
        (neighbour("lan", "192.0.2"), neighbour("vpn", "203.0.113"));
    let cluster = up.start();
    let ports = json!([
        {"containerPort": 8080, "hostPort": 80},
        {"containerPort": 8080, "hostPort": 81, "hostIP": "127.0.0.1"},
    ]);
    let (_, in_web) = start_pod(&cluster, "web", json!({"ports": ports}));
    let links =
        shell("cat /proc/sys/net/ipv6/conf/cora-*/accept_ra /proc/sys/net/ipv6/conf/cv*/accept_ra");
    assert_eq!(Vec::from_iter(links.lines()), ["0", "0"]);

    let _private = TcpListener::bind("127.0.0.1:82").expect("a free port");
    shows("hello from web", || call("127.0.0.1:81"));
    let stays_closed = || {
        // This namespace sends its packets for 127.0.0.1 to the host.
        shell(
            "echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet
             ip address flush dev lo",
        );
        assert!(!connects("127.0.0.1:81") && !connects("127.0.0.1:82"));
    };
    lan.enter(stays_closed);
    in_web.enter(stays_closed);

    // The listener there never answers, unlike the pod.
    in_web.enter(|| {
        eventually("the world", || connects("203.0.113.2:80"));
        assert!(!call("203.0.113.2:80").contains("hello"), "a host port is the host's only");
    });
    start_pod(&cluster, "served", json!({}));
    let expose =
        format!("expose pod served --port=80 --target-port=8080 --external-ip={HOST_ADDRESS}");
    kubectl(&cluster, &expose).ok();
    lan.enter(|| shows("hello from served", || call(&format!("{HOST_ADDRESS}:80"))));
}

#[test]
fn a_policy_holds_for_dns_a_deleted_pod_and_an_address_without_a_pod() {
    let up = Up::containers();
    let (_world, _listener) = neighbour("vpn", "203.0.113");
    let cluster = up.start();
    let stubborn = json!({"args": ["sleep", "7200", "--ignore-term"]});
    let (address, jail) = start_pod(&cluster, "jail", stubborn);
    let (router, free) = start_pod(&cluster, "free", network_admin());
    let allow = |egress: Value| {
        let subjects = json!({"matchLabels": {"run": "jail"}});
        let policy = json!({
            "apiVersion": "networking.k8s.io/v1",
            "kind": "NetworkPolicy",
            "metadata": {"name": "p"},
            "spec": {"podSelector": subjects, "policyTypes": ["Egress"], "egress": egress},
        });
        cluster.kubectl_with(&["apply", "-f", "-"], &policy.to_string()).ok();
    };
    let (dns, world) = (|| connects("10.96.0.10:53"), || connects("203.0.113.2:80"));
    jail.enter(|| eventually("DNS and the world", || dns() && world()));
    allow(json!([]));
    jail.enter(|| eventually("no DNS", || !dns()));
    free.enter(|| eventually("DNS for others", dns));
    let servers =
        json!({"namespaceSelector": {}, "podSelector": {"matchLabels": {"k8s-app": "kube-dns"}}});
    allow(json!([{"to": [servers], "ports": [{"port": 53}]}]));
    jail.enter(|| eventually("DNS by the usual rule", dns));
    assert!(!jail.enter(world));

    // The pod is gone from the API, and its process has its grace period.
    kubectl(&cluster, "delete pod jail --force --grace-period=0").ok();
    jail.enter(|| {
        eventually("the end of the sandbox", || {
            assert!(!world(), "a pod that was deleted by force stays closed");
            !ip("link").contains("eth0")
        });
    });

    // An address of the node's range that no pod reports.
    let range = address.rsplit_once('.').expect("an IPv4 address").0;
    ip(&format!("route add {range}.200 via {router}"));
    free.enter(|| {
        eventually("the world", world);
        ip(&format!("address add {range}.200/32 dev eth0"));
        ip(&format!("route add 203.0.113.2 via {range}.1 src {range}.200"));
        assert!(!world(), "an address without a pod is closed");
    });
    kubectl(&cluster, "delete networkpolicy p").ok();
    free.enter(|| eventually("the same address without policies", world));
}

#[test]
fn services_and_policies_hold_between_neighbours_without_br_netfilter() {
    const BRIDGE_FILTER: &str = "/proc/sys/net/bridge/bridge-nf-call-iptables";
    let up = Up::containers();
    // A host that has not loaded the module lacks the file.
    let has_module = fs::exists(BRIDGE_FILTER).expect("readable");
    if has_module {
        fs::write(BRIDGE_FILTER, "0").expect("a network of our own");
    }
    let cluster = up.start();
    let (server, in_server) = start_pod(&cluster, "server", json!({}));
    let (client, in_client) = start_pod(&cluster, "client", network_admin());
    let listener = in_server.enter(|| TcpListener::bind("0.0.0.0:9000")).expect("a free port");
    kubectl(&cluster, "expose pod server --port=9000 --cluster-ip=10.96.0.80").ok();
    in_client.enter(|| eventually("the Service", || connects("10.96.0.80:9000")));
    assert_eq!(listener.accept().expect("a client").1.ip().to_string(), client);
    in_server.enter(|| eventually("a pod's own Service", || connects("10.96.0.80:9000")));

    let policy = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: none}, spec: {podSelector: {}}}";
    cluster.kubectl_with(&["create", "-f", "-"], &format!("---\n{policy}")).ok();
    let direct = format!("{server}:8080");
    in_client.enter(|| eventually("the policy", || !connects(&direct)));

    // Frames that name the neighbour's hardware address, and not the node's.
    let inbox = in_server.enter(|| UdpSocket::bind("0.0.0.0:9000")).expect("a free port");
    inbox.set_read_timeout(Some(SILENCE)).expect("not zero");
    let link = in_server.enter(|| ip("link show eth0"));
    let mac = link.split_whitespace().skip_while(|word| *word != "link/ether").nth(1);
    let mac = mac.expect("a hardware address");
    in_client.enter(|| {
        ip(&format!(
            "route add {server} dev eth0\nneighbour replace {server} lladdr {mac} dev eth0"
        ));
        let socket = UdpSocket::bind("0.0.0.0:0").expect("a free port");
        socket.send_to(b"?", format!("{server}:9000")).expect("a route");
    });
    inbox.recv(&mut [0]).expect_err("the datagram is dropped");
    assert!(!has_module || sysctl(BRIDGE_FILTER) == "0", "the node leaves the module alone");
}

#[test]
fn only_a_pod_that_administers_its_network_sends_from_other_addresses() {
    let cluster = Up::containers().start();
    for (name, container, host, is_trusted) in
        [("plain", json!({}), 200, false), ("router", network_admin(), 201, true)]
    {
        let (own, pod) = start_pod(&cluster, name, container);
        let range = own.rsplit_once('.').expect("an IPv4 address").0;
        let other = format!("{range}.{host}");
        ip(&format!("route add {other} via {own}"));
        let node = UdpSocket::bind(format!("{range}.1:0")).expect("the bridge's address");
        node.set_read_timeout(Some(SILENCE)).expect("not zero");
        let to = node.local_addr().expect("an address");
        let arrives = |from: &str| {
            let socket = pod.enter(|| UdpSocket::bind((from, 0))).expect("the pod's address");
            socket.send_to(b"?", to).expect("a route");
            let mut received = std::iter::from_fn(|| node.recv_from(&mut [0]).ok());
            received.any(|(_, sender)| sender.ip().to_string() == from)
        };
        pod.enter(|| ip(&format!("address add {other}/32 dev eth0")));
        eventually("a datagram from the pod's own address", || arrives(&own));
        if is_trusted {
            eventually("a datagram from another address", || arrives(&other));
        } else {
            assert!(!arrives(&other));
        }
    }
}
