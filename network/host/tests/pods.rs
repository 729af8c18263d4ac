//! Real namespaces, bridges and interfaces: needs root.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use network::overlay::{RouteChanges, Tunnel, Underlay, Vxlan, remove_tunnels};
use network::{Error, HostPort, Ipam, LinkOptions, Names, NatTable, PodLink, PodPorts};
use network::{attach_pod, cleanup, detach_pod, ensure_bridge, leftovers, nat, netns, nftables};

/// A /24 of the documentation range that nothing else here uses.
const CIDR: &str = "198.51.100.0/24";

#[tokio::test]
async fn pods_reach_each_other_and_nothing_stays() {
    tests::unshare(nix::sched::CloneFlags::CLONE_NEWNET);
    let names = Names::of(&format!("network-test-{}", std::process::id()));
    let cidr: ipnet::Ipv4Net = CIDR.parse().expect("a literal network");
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut ipam = Ipam::open(dir.path().join("ipam.json"), cidr).unwrap();
    let bridge = ensure_bridge(&names, cidr).await.unwrap();
    assert_eq!(ensure_bridge(&names, cidr).await.unwrap(), bridge, "an existing bridge is adopted");

    let mut pods = vec![];
    for id in ["aaaaaaaaaaaa", "bbbbbbbbbbbb"] {
        let link = PodLink {
            netns: names.netns(id),
            veth: names.veth(id),
            bridge,
            address: ipam.assign(id).unwrap(),
            prefix_len: cidr.prefix_len(),
            gateway: ipam.gateway(),
            options: Default::default(),
        };
        let attached = link.clone();
        tokio::task::spawn_blocking(move || attach_pod(attached)).await.unwrap().unwrap();
        pods.push(link);
    }

    // A server in the first pod, asked by the host and by the second pod.
    let server = netns::within(&pods[0].netns, || TcpListener::bind("0.0.0.0:8080")).unwrap();
    let server = server.unwrap();
    std::thread::spawn(move || {
        for stream in server.incoming() {
            let mut stream = stream.expect("a connection");
            let _ = stream.write_all(b"hello");
        }
    });
    let address = pods[0].address;
    assert_eq!(ask(address), "hello");
    let from_pod = netns::within(&pods[1].netns, move || ask(address)).unwrap();
    assert_eq!(from_pod, "hello");
    let loopback = netns::within(&pods[1].netns, || TcpListener::bind("127.0.0.1:0").is_ok());
    assert!(loopback.unwrap(), "loopback is up");

    detach_pod(&pods[0].netns, &pods[0].veth).await.unwrap();
    detach_pod(&pods[0].netns, &pods[0].veth).await.unwrap();
    let left = leftovers(&names).await.unwrap();
    assert_eq!(left.namespaces, [pods[1].netns.clone()]);

    cleanup(&names).await.unwrap();
    assert!(leftovers(&names).await.unwrap().is_empty());
    cleanup(&names).await.unwrap();
}

#[tokio::test]
async fn a_failed_attachment_leaves_nothing() {
    tests::unshare(nix::sched::CloneFlags::CLONE_NEWNET);
    let names = Names::of(&format!("network-fail-{}", std::process::id()));
    let link = PodLink {
        netns: names.netns("cccccccc"),
        veth: names.veth("cccccccc"),
        bridge: u32::MAX / 2,
        address: Ipv4Addr::new(198, 51, 100, 9),
        prefix_len: 24,
        gateway: Ipv4Addr::new(198, 51, 100, 1),
        options: Default::default(),
    };
    let failed = tokio::task::spawn_blocking(move || attach_pod(link)).await.unwrap();
    assert!(failed.is_err());
    assert!(leftovers(&names).await.unwrap().is_empty());
}

#[test]
fn rules_come_and_go() {
    tests::unshare(nix::sched::CloneFlags::CLONE_NEWNET);
    let (names, kernel) = (Names::of("abcd"), nftables::Kernel::open().unwrap());
    let pods = "198.51.100.0/24".parse().expect("a literal network");
    let is_there = || kernel.has_table(nftables::Family::Ip, &names.nft_table()).unwrap();
    // Twice, since a restart replaces what a crash left.
    for _ in 0..2 {
        let installed = NatTable::new(names.clone(), pods, pods).install().unwrap();
        assert!(installed == nat::Masquerade::Installed && is_there());
    }
    for _ in 0..2 {
        nat::remove_table(&names).unwrap();
        assert!(!is_there());
    }
}

/// The node is a namespace of its own, so that no firewall of this machine has a say.
#[test]
fn a_host_port_leads_to_its_pod() {
    tests::require_root();
    let node = std::thread::spawn(|| {
        tests::unshare(nix::sched::CloneFlags::CLONE_NEWNET);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            ip("link set lo up");
            nat::enable_forwarding().unwrap();
            host_port_leads_to_its_pod().await;
        });
    });
    node.join().unwrap();
}

async fn host_port_leads_to_its_pod() {
    let names = Names::of(&format!("network-port-{}", std::process::id()));
    let cidr: ipnet::Ipv4Net = "203.0.113.0/24".parse().expect("a literal network");
    let bridge = ensure_bridge(&names, cidr).await.unwrap();
    let (address, neighbour) = (Ipv4Addr::new(203, 0, 113, 2), Ipv4Addr::new(203, 0, 113, 3));
    for (id, address) in [("dddddddd", address), ("eeeeeeee", neighbour)] {
        let link = PodLink {
            netns: names.netns(id),
            veth: names.veth(id),
            bridge,
            address,
            prefix_len: cidr.prefix_len(),
            gateway: network::ipam::gateway(cidr),
            options: LinkOptions { routed: true, ..Default::default() },
        };
        tokio::task::spawn_blocking(move || attach_pod(link)).await.unwrap().unwrap();
    }
    let server = netns::within(&names.netns("dddddddd"), || TcpListener::bind("0.0.0.0:8080"));
    let server = server.unwrap().unwrap();
    std::thread::spawn(move || {
        for stream in server.incoming() {
            let _ = stream.expect("a connection").write_all(b"hello");
        }
    });

    // A port that is free now.
    let free = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let port = HostPort::parse("", free.into(), 8080, "TCP").unwrap();
    let ports = PodPorts { address, ports: vec![port] };
    let table = NatTable::new(names.clone(), cidr, cidr);
    assert_eq!(table.install().unwrap(), nat::Masquerade::Installed);
    table.open_ports("dddddddd", ports.clone()).unwrap();
    let restored = ports.clone();
    let taken = table.open_ports("eeeeeeee", ports).unwrap_err();
    assert!(matches!(taken, Error::HostPortTaken { .. }), "{taken}");
    let gateway = network::ipam::gateway(cidr);
    assert_eq!(ask_at((Ipv4Addr::LOCALHOST, free).into()), "hello");
    assert_eq!(ask_at((gateway, free).into()), "hello");
    for id in ["dddddddd", "eeeeeeee"] {
        let from_pod = move || ask_at((gateway, free).into());
        assert_eq!(netns::within(&names.netns(id), from_pod).unwrap(), "hello", "{id}");
    }
    table.close_ports("dddddddd").unwrap();
    table.close_ports("dddddddd").unwrap();
    let is_open = || TcpStream::connect((Ipv4Addr::LOCALHOST, free)).is_ok();
    assert!(!is_open(), "the port is closed with its pod");

    // After a restart: first with the pod adopted, then without it.
    table.stop();
    let table = NatTable::new(names.clone(), cidr, cidr);
    table.restore([("dddddddd".to_owned(), restored)].into()).unwrap();
    assert_eq!(ask_at((Ipv4Addr::LOCALHOST, free).into()), "hello");
    table.stop();
    NatTable::new(names.clone(), cidr, cidr).restore([].into()).unwrap();
    assert!(!is_open(), "the port of a pod that is gone is closed");
    cleanup(&names).await.unwrap();
}

/// `ip` reads back what our netlink messages have made.
#[tokio::test]
async fn links_addresses_and_routes_are_as_asked() {
    tests::unshare(nix::sched::CloneFlags::CLONE_NEWNET);
    let names = Names::of(&format!("network-links-{}", std::process::id()));
    let (cidr, range6) = (CIDR.parse().unwrap(), "fd00::/64".parse().unwrap());
    let (changes, changed) = (RouteChanges::open().unwrap(), tokio::sync::Notify::new());
    let bridge = ensure_bridge(&names, cidr).await.unwrap();
    tokio::select! {
        failed = changes.follow(&changed) => panic!("{failed:?}"),
        () = changed.notified() => {}
    }
    network::ipv6::prepare_bridge(&names.bridge(), range6).await.unwrap();
    let mut shown = String::new();
    for (id, host, routed) in [("ffffffff", 2, false), ("99999999", 3, true)] {
        let address = Ipv4Addr::new(198, 51, 100, host);
        let ipv6 = (network::ipv6::address(range6, cidr, address), network::ipv6::gateway(range6));
        let options = LinkOptions { routed, mtu: Some(1400), ipv6: Some(ipv6) };
        let (netns, veth, gateway) =
            (names.netns(id), names.veth(id), network::ipam::gateway(cidr));
        attach_pod(PodLink { netns, veth, bridge, address, prefix_len: 24, gateway, options })
            .unwrap();
        let show = || ["address", "route", "-6 route", "neighbour"].map(ip).concat();
        shown += &netns::within(&names.netns(id), show).unwrap();
    }
    let underlay = Underlay::find(&["absent".into(), names.bridge()]).await.unwrap();
    let tunnel = Tunnel { owner: &names.bridge(), takes_over: false, subnet: cidr, mtu: 1450 };
    let index = |port| tunnel.vxlan(Vxlan { vni: 7, port }, &underlay).unwrap();
    let [first, adopted, replaced] = [8472, 8472, 4789].map(index);
    let stranger = Tunnel { owner: "other", ..tunnel }.vxlan(Vxlan { vni: 7, port: 1 }, &underlay);
    shown += &["-d address", "route", "-6 route"].map(ip).concat();
    remove_tunnels(&names.bridge(), None).unwrap();
    let rest = ip("link");
    cleanup(&names).await.unwrap();

    assert!(first == adopted && first != replaced && !rest.contains("flannel.7"));
    assert!(matches!(stranger, Err(Error::ForeignTunnel { .. })));
    for expected in [
        "link/ether 0a:58:c6:33:64:02",
        "inet 198.51.100.2/24 brd 198.51.100.255",
        "default via 198.51.100.1 dev eth0 proto static mtu 1400",
        "default via fd00::1 dev eth0 proto static metric 1024 onlink mtu 1400",
        "default via fe80::1 dev eth0",
        "198.51.100.1 dev eth0 lladdr ee:ee:ee:ee:ee:ee PERMANENT",
        "scope link src 198.51.100.1",
        "inet 198.51.100.1/32",
        "fd00::3 dev",
        "hairpin on",
        "vxlan id 7 local 198.51.100.1",
        "dstport 4789",
        "nolearning",
        "mtu 1450",
        "inet 198.51.100.0/32",
    ] {
        assert!(shown.contains(expected), "{expected} in {shown}");
    }
}

/// Releases up to 0.3.0 attached pods as ports of the bridge.
#[tokio::test]
async fn adopted_pods_leave_the_bridge_and_keep_their_connections() {
    tests::unshare(nix::sched::CloneFlags::CLONE_NEWNET);
    let names = Names::of(&format!("network-adopted-{}", std::process::id()));
    let cidr = CIDR.parse().unwrap();
    let range6 = "fd00::/64".parse().unwrap();
    let bridge = ensure_bridge(&names, cidr).await.unwrap();
    network::ipv6::prepare_bridge(&names.bridge(), range6).await.unwrap();
    let [client, server] = [("aaaaaaaa", 2), ("bbbbbbbb", 3)].map(|(id, host)| {
        let address = Ipv4Addr::new(198, 51, 100, host);
        let ipv6 = (network::ipv6::address(range6, cidr, address), network::ipv6::gateway(range6));
        let link = PodLink {
            netns: names.netns(id),
            veth: names.veth(id),
            bridge,
            address,
            prefix_len: 24,
            gateway: network::ipam::gateway(cidr),
            options: LinkOptions { ipv6: Some(ipv6), ..Default::default() },
        };
        attach_pod(link.clone()).unwrap();
        link
    });
    let listener = netns::within(&server.netns, || TcpListener::bind("[::]:8080"));
    let listener = listener.unwrap().unwrap();
    let connect = |address: &str| {
        let address: SocketAddr = address.parse().unwrap();
        let connected = netns::within(&client.netns, move || TcpStream::connect(address));
        [connected.unwrap().unwrap(), listener.accept().unwrap().0]
    };
    let targets = ["198.51.100.3:8080", "[fd00::3]:8080"];
    let established = targets.map(connect);

    // Twice, as after a further restart.
    for _ in 0..2 {
        ensure_bridge(&names, cidr).await.unwrap();
    }
    assert_eq!(ip(&format!("link show master {}", names.bridge())), "");
    for [mut near, mut far] in established.into_iter().chain(targets.map(connect)) {
        near.write_all(b"?").unwrap();
        far.read_exact(&mut [0]).unwrap();
        far.write_all(b"!").unwrap();
        near.read_exact(&mut [0]).unwrap();
    }
    cleanup(&names).await.unwrap();
}

/// The output of `ip` in the calling thread's namespace.
fn ip(arguments: &str) -> String {
    let output = std::process::Command::new(tests::require_tool("ip"))
        .args(arguments.split(' '))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn ask(address: Ipv4Addr) -> String {
    ask_at((address, 8080).into())
}

fn ask_at(address: SocketAddr) -> String {
    let mut stream =
        TcpStream::connect_timeout(&address, Duration::from_secs(5)).expect("the pod answers");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("an answer");
    answer
}
