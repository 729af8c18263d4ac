//! The client's address behind the relays of each shape of cluster. Each test has a network of its own.

use std::net::UdpSocket;
use std::time::Duration;

use serde_json::json;
use tests::{Cluster, HOST_ADDRESS, Namespace, Up, eventually, get, ip, request, until};

use crate::firewalls::shell;
use crate::pod_network::kubectl;
use crate::rootless::Installed;

const VISITOR: &str = "198.51.100.77";

/// Starts the pod `web` with the host port 8000, behind the node port 30080.
fn deploy(cluster: &Cluster) {
    let ports = json!([{"containerPort": 8080, "hostPort": 8000}]);
    let container = json!({"name": "web", "image": "coracle/hello:1", "ports": ports});
    let pod = json!({"spec": {"containers": [container]}});
    kubectl(cluster, &format!("run web --image=any --labels=app=web --overrides={pod}")).ok();
    kubectl(cluster, "create service nodeport web --tcp=80:8080 --node-port=30080").ok();
    kubectl(cluster, r#"patch service web -p {"spec":{"externalTrafficPolicy":"Local"}}"#).ok();
    kubectl(cluster, "wait --for=condition=Ready pod/web --timeout=100s").ok();
}

fn await_status(client: &Namespace, port: u16, path: &str, status: u16) {
    let address = format!("{HOST_ADDRESS}:{port}");
    client.enter(|| {
        until(&format!("{status} from {address}{path}"), || {
            match request(&address, "GET", path, &[], b"").map(|answer| answer.code) {
                Ok(found) if found == status => Ok(()),
                other => Err(format!("{other:?}")),
            }
        });
    });
}

/// Waits until the pod has logged a request through `port` under the address `seen`.
fn await_seen(cluster: &Cluster, client: &Namespace, port: u16, seen: &str) {
    until(&format!("{seen} through port {port}"), || {
        await_status(client, port, &format!("/{port}"), 200);
        let log = kubectl(cluster, "logs web").stdout;
        if log.contains(&format!("{seen} GET /{port} ")) { Ok(()) } else { Err(log) }
    });
}

#[test]
fn address_lists_of_isolated_nodes_judge_the_real_client() {
    let flags =
        ["--isolated", "--ingress", "--ingress-trusted-proxies=127.0.0.1", "--publish=8081:30080"];
    let up = flags.into_iter().fold(Up::containers().on_all_addresses(), Up::arg);
    let visitor = Namespace::host(77);
    let cluster = up.start();
    deploy(&cluster);
    for (name, range) in [("private", "172.16.0.0/12"), ("visitor", VISITOR)] {
        let list = format!("nginx.ingress.kubernetes.io/allowlist-source-range={range}");
        kubectl(
            &cluster,
            &format!("create ingress {name} --rule=/{name}=web:80 --annotation={list}"),
        )
        .ok();
    }
    await_status(&visitor, 80, "/visitor", 200);
    await_status(&visitor, 80, "/private", 403);
    await_seen(&cluster, &visitor, 8081, VISITOR);

    // A proxy on the machine's loopback is believed through the relay, and nobody else is.
    let claim = |host: &str| {
        let headers = [("X-Forwarded-For", VISITOR)];
        request(&format!("{host}:80"), "GET", "/visitor", &headers, b"").expect("an answer").code
    };
    assert_eq!(claim("127.0.0.1"), 200);
    assert_eq!(claim(HOST_ADDRESS), 403);

    // The visitor takes the address of the nodes' gateway.
    ip("route add 172.30.255.1 dev host0");
    visitor.enter(|| {
        ip("address add 172.30.255.1/32 dev eth0");
        ip(&format!("route add {HOST_ADDRESS} dev eth0 src 172.30.255.1"))
    });
    await_status(&visitor, 80, "/private", 403);
    await_seen(&cluster, &visitor, 8081, "192.0.0.8");
}

#[test]
fn pods_see_the_real_client_without_root() {
    let installed = Installed::new();
    let up = Up::containers()
        .on_all_addresses()
        .as_nobody(installed.binary())
        .arg("--publish=0.0.0.0:8081:8000");
    tests::require_user_namespaces();
    let visitor = Namespace::host(77);
    let cluster = up.start();
    deploy(&cluster);
    await_seen(&cluster, &visitor, 8081, VISITOR);
    await_seen(&cluster, &visitor, 30080, VISITOR);
}

#[test]
fn published_ports_pass_on_the_real_client_and_leave_no_rule() {
    let flags = ["--publish=0.0.0.0:8081:8000", "--publish=0.0.0.0:8053:9053/udp"];
    let up = flags.into_iter().fold(Up::containers(), Up::arg);
    let visitor = Namespace::host(77);
    shell("cd /proc/sys/net/ipv4/conf/all && echo 1 >rp_filter && echo 1 >src_valid_mark");
    let rules = ip("rule");
    let mut cluster = up.start();
    deploy(&cluster);
    eventually("the published port", || get("127.0.0.1:8081").is_ok());
    assert_eq!(ip("rule"), rules);
    await_seen(&cluster, &visitor, 8081, VISITOR);

    shell("nft delete table ip coracle_relays");
    let server = UdpSocket::bind("0.0.0.0:9053").expect("a free port");
    server.set_read_timeout(Some(Duration::from_secs(60))).expect("a socket");
    let client = visitor.enter(|| UdpSocket::bind("0.0.0.0:0")).expect("a free port");
    client.send_to(b"?", format!("{HOST_ADDRESS}:8053")).expect("sent");
    let (_, from) = server.recv_from(&mut [0]).expect("a datagram");
    assert_eq!(from.ip().to_string(), VISITOR);
    client.connect(format!("{HOST_ADDRESS}:8053")).expect("a route");
    client.set_read_timeout(Some(Duration::from_secs(60))).expect("a socket");
    let reply = || {
        server.send_to(b"!", from).expect("sent");
        client.recv(&mut [0]).expect("the reply");
    };
    reply();

    // A VPN starts as with wg-quick, and the open flow has to go on.
    let vpn = ["not fwmark 51820 table 51820", "table main suppress_prefixlength 0"];
    ip("route add default dev host0 table 51820");
    for rule in vpn {
        ip(&format!("rule add {rule}"));
    }
    until("the relay's rules before the VPN's, which keep their order", || {
        let listed = ip("rule");
        let places =
            ["fwmark 0x73", "suppress_prefixlength", "lookup 51820"].map(|text| listed.find(text));
        if places[0].is_some() && places.is_sorted() { Ok(()) } else { Err(listed) }
    });
    reply();
    await_status(&visitor, 8081, "/", 200);

    assert_eq!(cluster.stop().code, Some(0));
    for rule in vpn {
        ip(&format!("rule delete {rule}"));
    }
    assert_eq!(ip("rule"), rules);
}
