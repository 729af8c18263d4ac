//! Tests of `coracle up` as a second host sees it. Each test has a network of its own.
//!
//! The ports and addresses come from the kernel's sockets and rules, so a new listener is covered without being named.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsRawFd;
use std::time::Duration;

use nix::sys::socket::{AddressFamily, SockFlag, SockType, SockaddrStorage, connect, socket};
use serde_json::json;
use tests::{Cluster, HOST_ADDRESS, Namespace, Shell, TIMEOUT, Up, eventually, ip};

use crate::firewalls::shell;
use crate::pod_network::{call, kubectl, running, shows};
use crate::rootless::Installed;
use crate::services::in_pod;

/// A second address of the host, on the same link.
const OTHER_ADDRESS: &str = "198.51.100.9";
/// An address of the host on another link.
const VPN_ADDRESS: &str = "203.0.113.1";
const HOST_PORT: u16 = 8000;
/// A host port whose pod names [`OTHER_ADDRESS`].
const NAMED_PORT: u16 = 8001;
const NODE_PORT: u16 = 30080;
const INGRESS_PORT: u16 = 8081;
const KUBELET_PORT: u16 = 10250;
const PROXY_METRICS_PORT: u16 = 10249;
const SCHEDULER_PORT: u16 = 10259;

/// A neighbour that sends everything through a host that forwards.
fn neighbour() -> Namespace {
    let neighbour = Namespace::host(77);
    ip(&format!("address add {OTHER_ADDRESS}/24 dev host0"));
    fs::write("/proc/sys/net/ipv4/ip_forward", "1").expect("a network of our own");
    neighbour.enter(|| ip(&format!("route replace default via {HOST_ADDRESS}")));
    neighbour
}

/// Starts a cluster whose application is offered in every way, and returns it with the pod's address.
fn start(up: Up) -> (Cluster, String) {
    let cluster = up.arg("--ingress").arg(format!("--ingress-http-port={INGRESS_PORT}")).start();
    let ports = json!([
        {"containerPort": 8080, "hostPort": HOST_PORT},
        {"containerPort": 8080, "hostPort": NAMED_PORT, "hostIP": OTHER_ADDRESS},
    ]);
    let container = json!({"name": "web", "image": "coracle/hello:1", "ports": ports});
    let overrides = json!({"spec": {"containers": [container]}});
    for line in [
        &format!("run web --image=any --labels=app=web --overrides={overrides}"),
        &format!("create service nodeport web --tcp=8080:8080 --node-port={NODE_PORT}"),
        "create ingress web --default-backend=web:8080",
        "wait pod web --for=condition=Ready --timeout=80s",
    ] {
        kubectl(&cluster, line).ok();
    }
    let pod = cluster.field(&["pod", "web"], "{.status.podIP}");
    (cluster, pod)
}

fn serves_web(address: &str) {
    for port in [HOST_PORT, NODE_PORT, INGRESS_PORT] {
        shows("hello from web", || call(&format!("{address}:{port}")));
    }
}

/// The sockets of this network that wait for clients.
fn listeners() -> Vec<SocketAddr> {
    let sockets = shell("ss --listening --numeric --tcp --udp --no-header");
    let local = |line: &str| line.split_whitespace().nth(4)?.replace('*', "[::]").parse().ok();
    sockets.lines().map(|line| local(line).unwrap_or_else(|| panic!("{line}"))).collect()
}

/// Tries every port that a socket or a rule has at every address that a link or a rule has.
fn reached(neighbour: &Namespace) -> BTreeSet<SocketAddr> {
    let text = shell("nft list ruleset; ip -4 -oneline address");
    let words = || text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '.');
    let mut ports: BTreeSet<u16> = words().filter_map(|word| word.parse().ok()).collect();
    ports.extend(listeners().iter().map(SocketAddr::port));
    let mut addresses: BTreeSet<Ipv4Addr> = words().filter_map(|word| word.parse().ok()).collect();
    addresses.retain(|address| !address.is_loopback() && !address.is_unspecified());
    let control = TcpListener::bind((HOST_ADDRESS, 0)).expect("a free port");
    let control = control.local_addr().expect("bound");
    ports.remove(&control.port());
    let try_address = |address: &Ipv4Addr| {
        let attempts: Vec<TcpStream> =
            ports.iter().map(|port| begin_connection((*address, *port).into())).collect();
        // The kernel answers in the order of the attempts. The second try gives slower paths a lead.
        for _ in 0..2 {
            TcpStream::connect_timeout(&control, TIMEOUT).expect("the host's own programs answer");
        }
        attempts.iter().filter_map(|attempt| attempt.peer_addr().ok()).collect::<Vec<_>>()
    };
    neighbour.enter(|| addresses.iter().flat_map(try_address).collect())
}

fn begin_connection(target: SocketAddr) -> TcpStream {
    let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
    let socket = socket(AddressFamily::Inet, SockType::Stream, flags, None).expect("a socket");
    // It is in progress, or has no route. The caller asks for the outcome later.
    let _ = connect(socket.as_raw_fd(), &SockaddrStorage::from(target));
    socket.into()
}

fn socket_at(address: &str, port: u16) -> SocketAddr {
    SocketAddr::new(address.parse().expect("an address"), port)
}

fn serves_only_the_machine_and_the_pods(up: Up) -> (Cluster, Namespace) {
    let neighbour = neighbour();
    let (cluster, pod) = start(up.on_default_address());
    let widened = "kind: KubeProxyConfiguration\napiVersion: kubeproxy.config.k8s.io/v1alpha1\n\
                   healthzBindAddress: 0.0.0.0:10300\n";
    let patch = json!({"data": {"config.conf": widened}}).to_string();
    let edit = ["-nkube-system", "patch", "configmap", "kube-proxy", "--patch", &patch];
    eventually("the proxy's ConfigMap", || cluster.kubectl(&edit).succeeded());
    eventually("the moved port", || TcpStream::connect("127.0.0.1:10300").is_ok());
    let external = json!({"spec": {"externalIPs": [OTHER_ADDRESS]}});
    kubectl(&cluster, &format!("patch service web --patch={external}")).ok();
    serves_web("127.0.0.1");
    assert!(kubectl(&cluster, "logs web").ok().contains("GET / 200"));
    let node = cluster.field(&["pod", "web"], "{.spec.nodeName}");
    let through_api = format!("get --raw /api/v1/nodes/{node}:{HOST_PORT}/proxy/");
    assert!(kubectl(&cluster, &through_api).ok().contains("hello from web"));

    let node = cluster.field(&["pod", "web"], "{.status.hostIP}");
    in_pod(&cluster, &pod, || {
        serves_web(&node);
        shows("hello from web", || call(&format!("{OTHER_ADDRESS}:8080")));
        for target in [
            socket_at(&node, KUBELET_PORT),
            socket_at(&node, PROXY_METRICS_PORT),
            socket_at(&node, SCHEDULER_PORT),
            socket_at("10.96.0.1", 443),
        ] {
            eventually(&target.to_string(), || {
                TcpStream::connect_timeout(&target, Duration::from_secs(1)).is_ok()
            });
        }
    });
    let through_name = format!("exec web -- wget -qO- http://web.localhost:{INGRESS_PORT}");
    shows("hello from web", || kubectl(&cluster, &through_name).stdout);

    // The rest of loopback stays the machine's.
    let private = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = private.local_addr().expect("bound").port();
    in_pod(&cluster, &pod, || {
        assert!(TcpStream::connect_timeout(&socket_at(&node, port), TIMEOUT).is_err());
    });

    assert_eq!(reached(&neighbour), BTreeSet::new());
    // This covers UDP and IPv6 too.
    let is_private = |socket: &SocketAddr| match socket.ip() {
        IpAddr::V4(address) => address.is_loopback() || address.is_private(),
        IpAddr::V6(address) => address.is_loopback(),
    };
    eventually("only sockets on loopback and on the bridge", || listeners().iter().all(is_private));
    (cluster, neighbour)
}

#[test]
fn a_second_host_reaches_nothing_of_roots_cluster_until_it_is_opened() {
    let (mut cluster, neighbour) = serves_only_the_machine_and_the_pods(Up::containers());
    // The pods outlive the process, and so must their guard.
    cluster.kill();
    assert_eq!(reached(&neighbour), BTreeSet::new());
    cluster.restart();
    shell("nft flush ruleset");
    serves_web("127.0.0.1");
    eventually("the guard again", || reached(&neighbour).is_empty());

    cluster.kill();
    let open = Up::containers().on_all_addresses().arg("--ingress");
    let open = open.arg(format!("--ingress-http-port={INGRESS_PORT}")).start_in(&cluster.data_dir);
    neighbour.enter(|| serves_web(HOST_ADDRESS));
    let pod = open.field(&["pod", "web"], "{.status.podIP}");
    let found = reached(&neighbour);
    for expected in [
        socket_at(HOST_ADDRESS, KUBELET_PORT),
        socket_at(OTHER_ADDRESS, NAMED_PORT),
        socket_at(OTHER_ADDRESS, 8080),
        socket_at(&pod, 8080),
        socket_at("10.96.0.1", 443),
    ] {
        assert!(found.contains(&expected), "the scan has missed {expected}: {found:?}");
    }
}

#[test]
fn a_second_host_reaches_nothing_of_a_users_cluster() {
    let installed = Installed::new();
    serves_only_the_machine_and_the_pods(Up::containers().as_nobody(installed.binary()));
}

#[test]
fn an_external_address_opens_no_cluster_of_the_mode_userspace() {
    let neighbour = neighbour();
    let up = Up::containers().on_default_address().arg("--kube-proxy-arg=proxy-mode=userspace");
    let (cluster, _) = start(up);
    // The second port shows that the proxy has seen the change.
    let ports = json!([{"name": "second", "port": 8082, "targetPort": 8080}]);
    let patch = json!({"spec": {"externalIPs": [OTHER_ADDRESS, "198.51.100.10"], "ports": ports}});
    kubectl(&cluster, &format!("patch service web --patch={patch}")).ok();
    let service = cluster.field(&["service", "web"], "{.spec.clusterIP}");
    shows("hello from web", || call(&format!("{service}:8082")));
    assert_eq!(reached(&neighbour), BTreeSet::new());
}

#[test]
fn a_later_range_of_services_is_closed_in_the_mode_userspace() {
    const CLUSTER_IP: &str = "10.200.0.5";
    let neighbour = neighbour();
    let up = Up::containers().on_default_address().arg("--kube-proxy-arg=proxy-mode=userspace");
    let (cluster, pod) = start(up);
    let range = json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "ServiceCIDR",
        "metadata": {"name": "later"},
        "spec": {"cidrs": ["10.200.0.0/24"]},
    });
    cluster.kubectl_with(&["create", "-f", "-"], &range.to_string()).ok();
    let expose = format!("expose service web --name=later --port=8080 --cluster-ip={CLUSTER_IP}");
    eventually("a Service of that range", || kubectl(&cluster, &expose).succeeded());
    let serves = || shows("hello from web", || call(&format!("{CLUSTER_IP}:8080")));
    serves();
    in_pod(&cluster, &pod, serves);
    assert_eq!(reached(&neighbour), BTreeSet::new());
}

/// Adds a link on which the neighbour is not, and gives the cluster its address.
fn on_vpn(up: Up) -> Up {
    ip(&format!("link add vpn up type bridge\naddress add {VPN_ADDRESS}/24 dev vpn"));
    up.on_default_address().arg(format!("--bind-address={VPN_ADDRESS}"))
}

fn reaches_only_the_vpn_address(neighbour: &Namespace) {
    let addresses: BTreeSet<String> =
        reached(neighbour).iter().map(|socket| socket.ip().to_string()).collect();
    assert_eq!(addresses, BTreeSet::from([VPN_ADDRESS.to_owned()]));
}

fn serves_at_one_address(up: Up) {
    let neighbour = neighbour();
    let (_cluster, _) = start(on_vpn(up));
    neighbour.enter(|| serves_web(VPN_ADDRESS));
    reaches_only_the_vpn_address(&neighbour);
}

#[test]
fn an_interface_for_the_pod_network_opens_no_other_link() {
    serves_at_one_address(Up::containers().arg("--flannel-iface=vpn"));
}

#[test]
fn a_cni_plugin_opens_no_other_link() {
    let programs = tests::require_cni_plugins();
    let neighbour = neighbour();
    let files = tempfile::tempdir().expect("a temporary directory can be made");
    let ipam = json!({
        "type": "host-local",
        "subnet": "10.244.9.0/24",
        "dataDir": files.path(),
        "routes": [{"dst": "0.0.0.0/0"}],
    });
    let plugins = json!([
        {"type": "bridge", "bridge": "stock0", "isGateway": true, "ipam": ipam},
        {"type": "portmap", "capabilities": {"portMappings": true}},
    ]);
    let list = json!({"cniVersion": "1.0.0", "name": "net", "plugins": plugins});
    fs::write(files.path().join("10.conflist"), list.to_string()).expect("writable");
    let up = Up::containers()
        .arg("--cluster-cidr=10.244.0.0/16")
        .arg(format!("--cni-conf-dir={}", files.path().display()))
        .arg(format!("--cni-bin-dir={}", programs.display()));
    let (cluster, _) = start(on_vpn(up));
    neighbour.enter(|| serves_web(VPN_ADDRESS));
    let api = socket_at("10.96.0.1", 443);
    running(&cluster, "web").1.enter(|| {
        eventually("the API", || TcpStream::connect_timeout(&api, Duration::from_secs(1)).is_ok());
    });
    reaches_only_the_vpn_address(&neighbour);
}

#[test]
fn a_named_address_governs_the_ports_of_applications_too() {
    serves_at_one_address(Up::containers());
}

#[test]
fn a_named_address_governs_the_ports_of_applications_without_root() {
    let installed = Installed::new();
    serves_at_one_address(Up::containers().as_nobody(installed.binary()));
}

#[test]
fn the_command_that_a_start_names_opens_the_cluster() {
    let shell = Shell::new();
    let is_open = || TcpStream::connect((HOST_ADDRESS, 6443)).is_ok();
    let output = shell.ok("coracle up -d --runtime none");
    let note = output.lines().find(|line| line.contains("other machines reach nothing"));
    assert!(!is_open());
    shell.ok(note.and_then(|note| note.split('`').nth(1)).expect(&output));
    assert!(is_open());
}
