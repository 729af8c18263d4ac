//! Real packets through each kernel mode, in both families. Needs root.
//!
//! ```text
//! outside (1, 2) ── (1, 1) node (2, 1) ── pods (2, 2) and (2, 3)       Services: network 9
//! ```

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::fd::AsRawFd;
use std::thread;
use std::time::Duration;

use ipnet::IpNet;
use network::{HostPort, Names, NatTable, PodPorts, Protocol};
use nix::sched::{CloneFlags, setns};

use crate::config::Mode;
use crate::dataplane::Backend;
use crate::model::Exposure::{ClusterIp, LoadBalancer, NodePort};
use crate::model::Policy::{Cluster, Local};
use crate::model::{Change, Exposure, Family, Frontend, Policy, Route, ServicePort};
use crate::nftables::{Balancer, Table};
use crate::program::{run, set_sysctl};
use crate::{Dataplane, Settings};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
/// Wait for an answer that must not come.
const SILENCE: Duration = Duration::from_millis(100);
/// Enough connections to meet both of two endpoints: the chance of one alone is 2^-39.
const DRAWS: usize = 40;

#[derive(Clone, Copy)]
enum At {
    Node,
    Outside,
    Pods,
}

struct Lab {
    family: Family,
    namespaces: [File; 3],
    dataplane: Dataplane,
    settings: Settings,
    client_port: Cell<u16>,
}

impl Lab {
    fn new(mode: Mode, family: Family) -> Self {
        let namespaces = [(); 3].map(|()| {
            ::tests::unshare(CloneFlags::CLONE_NEWNET);
            set_sysctl("ipv6/conf/default/accept_dad", 0).unwrap();
            File::open("/proc/thread-self/ns/net").unwrap()
        });
        ::tests::require_tool("ip");
        ::tests::require_tool("nft");
        if mode == Mode::Iptables {
            ::tests::require_tool("iptables");
        }
        let (dataplane, settings) = Default::default();
        let mut lab = Self { family, namespaces, dataplane, settings, client_port: 40_000.into() };
        lab.wire();
        lab.within(At::Pods, || lab.endpoints(&[2, 3]).into_iter().for_each(serve));
        set_sysctl(family.either("ipv4/ip_forward", "ipv6/conf/all/forwarding"), 1).unwrap();
        lab.settings.config.mode = mode;
        lab.settings.pod_ranges = vec![lab.range(2, 0)];
        lab.settings.node_addresses = (mode == Mode::Ipvs).then(|| vec![lab.ip(1, 1)]);
        lab.dataplane.configure(lab.settings.clone());
        lab
    }

    fn wire(&self) {
        let ip =
            |at, script: String| self.within(at, || run("ip", &["-batch", "-"], &script).unwrap());
        for at in [At::Outside, At::Pods] {
            let (n, file) = (at as u8, self.namespaces[at as usize].as_raw_fd());
            let peer = format!("peer name eth0 netns /proc/{}/fd/{file}", std::process::id());
            let (near, far, gateway) = (self.range(n, 1), self.range(n, 2), self.ip(n, 1));
            ip(At::Node, format!("link add n{n} up type veth {peer}\naddr add {near} dev n{n}"));
            ip(at, format!("link set eth0 up\naddr add {far} dev eth0"));
            ip(at, format!("route add default via {gateway}"));
        }
        // A deprecated address is not chosen as a source.
        ip(At::Pods, format!("addr add {} dev eth0 preferred_lft 0", self.range(2, 3)));
        ip(At::Node, format!("link set lo up\nroute add default via {}", self.ip(2, 2)));
    }

    fn ip(&self, network: u8, host: u8) -> IpAddr {
        let v6 = [0xfd00, network.into(), 0, 0, 0, 0, 0, u16::from(host)];
        self.family.either([10, 0, network, host].into(), v6.into())
    }

    fn range(&self, network: u8, host: u8) -> IpNet {
        IpNet::new(self.ip(network, host), self.family.either(24, 64)).unwrap()
    }

    fn endpoints(&self, hosts: &[u8]) -> Vec<SocketAddr> {
        hosts.iter().map(|host| (self.ip(2, *host), 8080).into()).collect()
    }

    fn port(&self, cluster: &[u8], local: &[u8]) -> ServicePort {
        let (cluster, local) = (self.endpoints(cluster), self.endpoints(local));
        ServicePort { cluster, local, ..Default::default() }
    }

    /// Returns to the node afterwards.
    fn within<T>(&self, at: At, work: impl FnOnce() -> T) -> T {
        let enter = |at| setns(&self.namespaces[at as usize], CloneFlags::CLONE_NEWNET).unwrap();
        enter(at);
        let result = work();
        enter(At::Node);
        result
    }

    fn tcp(&self, host: u8) -> Frontend {
        Frontend::new(self.ip(9, host), 80, Protocol::Tcp)
    }

    fn set(&mut self, frontend: Frontend, exposure: Exposure, policy: Policy, port: ServicePort) {
        let port = ServicePort { name: frontend.to_string(), ..port }.into();
        let mode = self.dataplane.apply(vec![(frontend, Some(Route { exposure, policy, port }))]);
        assert_eq!(self.dataplane.take_warnings(), [""; 0]);
        assert_eq!(mode.unwrap(), self.settings.config.mode);
    }

    fn connect(&self, at: At, to: Frontend, timeout: Duration) -> Result<TcpStream, ErrorKind> {
        let to = if to.is_node_port() { to.at(self.ip(1, 1)) } else { to };
        // A port that is used again would meet what conntrack remembers of former rules.
        self.client_port.set(self.client_port.get() + 2);
        self.within(at, || {
            let only = format!("{} {}", self.client_port.get(), self.client_port.get() + 1);
            std::fs::write("/proc/sys/net/ipv4/ip_local_port_range", only).unwrap();
            TcpStream::connect_timeout(&to.address, timeout).map_err(|error| error.kind())
        })
    }

    /// The hosts that answer, each with the host that it sees: 1 if the client is masqueraded.
    #[track_caller]
    fn answers(&self, at: At, to: Frontend) -> Vec<[u8; 2]> {
        let (mut all, mut answer) = (BTreeSet::new(), [0; 2]);
        for _ in 0..DRAWS {
            self.connect(at, to, ANSWER_TIMEOUT).unwrap().read_exact(&mut answer).unwrap();
            all.insert(answer);
        }
        Vec::from_iter(all)
    }

    fn is_dropped(&self, at: At, to: Frontend) -> bool {
        self.connect(at, to, SILENCE).err() == Some(ErrorKind::TimedOut)
    }
}

fn serve(address: SocketAddr) {
    let host = |address: SocketAddr| *crate::model::octets(address.ip()).last().unwrap();
    // An IPv6 address is tentative until a worker of the kernel has run.
    let bind = |_| TcpListener::bind(address).map_err(|_| thread::sleep(SILENCE)).ok();
    let (tcp, udp) = ((0..600).find_map(bind).unwrap(), UdpSocket::bind(address).unwrap());
    thread::spawn(move || {
        while let Ok((mut stream, client)) = tcp.accept() {
            let _ = stream.write_all(&[host(address), host(client)]);
        }
    });
    thread::spawn(move || {
        while let Ok((_, client)) = udp.recv_from(&mut [0]) {
            let _ = udp.send_to(&[host(address)], client);
        }
    });
}

fn cluster_ips(lab: &mut Lab) {
    let service = lab.tcp(1);
    lab.set(service, ClusterIp, Cluster, lab.port(&[2, 3], &[]));
    assert_eq!(lab.answers(At::Outside, service), [[2, 1], [3, 1]]);
    assert_eq!(lab.answers(At::Node, service), [[2, 1], [3, 1]]);
    lab.set(service, ClusterIp, Local, lab.port(&[2, 3], &[2]));
    assert_eq!(lab.answers(At::Pods, service), [[2, 1]], "hairpin");
    lab.set(service, ClusterIp, Local, lab.port(&[2, 3], &[]));
    assert!(lab.is_dropped(At::Outside, service));
    lab.set(lab.tcp(2), ClusterIp, Cluster, lab.port(&[], &[]));
    for at in [At::Outside, At::Node] {
        let refusal = lab.connect(at, lab.tcp(2), ANSWER_TIMEOUT).err();
        assert_eq!(refusal, Some(ErrorKind::ConnectionRefused));
    }
}

fn external_traffic(lab: &mut Lab) {
    let node_port = Frontend::new(lab.family.unspecified(), 30080, Protocol::Tcp);
    for (service, exposure) in [(node_port, NodePort), (lab.tcp(3), LoadBalancer)] {
        lab.set(service, exposure, Cluster, lab.port(&[2, 3], &[3]));
        assert_eq!(lab.answers(At::Outside, service), [[2, 1], [3, 1]]);
        lab.set(service, exposure, Local, lab.port(&[2, 3], &[3]));
        assert_eq!(lab.answers(At::Outside, service), [[3, 2]]);
        lab.set(service, exposure, Local, lab.port(&[2], &[]));
        assert!(lab.is_dropped(At::Outside, service));
        assert_eq!(lab.answers(At::Node, service), [[2, 1]]);
    }
    for (allowed, other) in [(At::Outside, At::Pods), (At::Pods, At::Outside)] {
        let source_ranges = Some(vec![lab.range(allowed as u8, 0)]);
        let port = ServicePort { source_ranges, ..lab.port(&[3], &[]) };
        lab.set(lab.tcp(4), LoadBalancer, Cluster, port);
        assert!(lab.is_dropped(other, lab.tcp(4)));
        assert_eq!(lab.answers(allowed, lab.tcp(4)), [[3, 1]]);
    }
}

fn affinity(lab: &mut Lab) {
    for (hosts, affinity, expected) in [
        (&[3][..], Some(600), &[[3, 1]][..]),
        (&[2, 3], Some(600), &[[3, 1]]),
        (&[2, 3], None, &[[2, 1], [3, 1]]),
        (&[3], Some(600), &[[3, 1]]),
        (&[2], Some(600), &[[2, 1]]),
    ] {
        lab.set(lab.tcp(5), ClusterIp, Cluster, ServicePort { affinity, ..lab.port(hosts, &[]) });
        assert_eq!(lab.answers(At::Outside, lab.tcp(5)), expected, "{hosts:?} {affinity:?}");
    }
}

fn udp_flows_follow_their_service(lab: &mut Lab) {
    let service = Frontend { protocol: Protocol::Udp, ..lab.tcp(6) };
    let socket = lab.within(At::Outside, || UdpSocket::bind((lab.ip(1, 2), 0)).unwrap());
    socket.set_read_timeout(Some(SILENCE)).unwrap();
    for host in [2, 3] {
        lab.set(service, ClusterIp, Cluster, lab.port(&[host], &[]));
        let answered = (0..600).any(|_| {
            let mut answer = [0];
            socket.send_to(&[0], service.address).unwrap();
            socket.recv(&mut answer).is_ok() && answer == [host]
        });
        assert!(answered, "{host}");
    }
}

fn restart_repair_and_cleanup(lab: &mut Lab) {
    let rules = || run("nft", &["list", "ruleset"], "").unwrap();
    if lab.settings.config.mode == Mode::Nftables {
        let saved = rules();
        run("nft", &["--check", "-f", "-"], &saved.replace("kube-proxy", "copy")).expect(&saved);
    }
    lab.dataplane = Dataplane::default();
    lab.dataplane.configure(lab.settings.clone());
    lab.set(lab.tcp(7), ClusterIp, Cluster, lab.port(&[3], &[]));
    assert!(lab.connect(At::Outside, lab.tcp(5), SILENCE).is_err());
    assert!(!rules().contains(&lab.ip(2, 2).to_string()), "{}", rules());

    if lab.settings.config.mode == Mode::Nftables {
        let table = format!("{} kube-proxy", lab.family.keyword());
        let stale_copy = format!("flush ruleset\n{}", rules().replace(". 8080", ". 1"));
        for damage in
            [format!("flush table {table}"), format!("flush chain {table} services"), stale_copy]
        {
            run("nft", &["-f", "-"], &damage).unwrap();
            lab.dataplane.maintain();
            lab.dataplane.apply(vec![]).unwrap();
            assert_eq!(lab.answers(At::Outside, lab.tcp(7)), [[3, 1]], "{damage}");
        }
    }
    crate::remove_all(vec![]).unwrap();
    assert!(!rules().to_lowercase().contains("kube"), "{}", rules());
    lab.dataplane.maintain();
    lab.set(lab.tcp(9), ClusterIp, Cluster, lab.port(&[2], &[]));
    lab.dataplane.apply(vec![(lab.tcp(9), None)]).unwrap();
    assert_eq!(lab.answers(At::Outside, lab.tcp(7)), [[3, 1]]);
    assert!(lab.connect(At::Outside, lab.tcp(9), SILENCE).is_err());
}

fn carries_traffic(mode: Mode) {
    for family in Family::ALL {
        eprintln!("{mode}, {family:?}");
        let lab = &mut Lab::new(mode, family);
        cluster_ips(lab);
        external_traffic(lab);
        affinity(lab);
        udp_flows_follow_their_service(lab);
        restart_repair_and_cleanup(lab);
    }
}

#[test]
#[ignore = "needs root"]
fn nftables_carries_traffic() {
    carries_traffic(Mode::Nftables);
}

#[test]
#[ignore = "needs root"]
fn iptables_carries_traffic() {
    carries_traffic(Mode::Iptables);
}

/// CVE-2019-9946.
#[test]
#[ignore = "needs root"]
fn a_service_comes_before_a_host_port() {
    for mode in [Mode::Nftables, Mode::Iptables, Mode::Ipvs] {
        let mut lab = Lab::new(mode, Family::V4);
        let script = "link add cora-abcd type bridge\naddr add 10.0.9.1/32 dev lo";
        run("ip", &["-batch", "-"], script).unwrap();
        let (frontend, port) = (lab.tcp(1), lab.port(&[2], &[]));
        let expected = if mode == Mode::Ipvs {
            // A listener takes the place of IPVS, which also gets its packets as the node's own.
            serve(frontend.address);
            let new = Some(Route { exposure: ClusterIp, policy: Cluster, port: port.into() });
            let mut table = Table::open(Family::V4, &lab.settings, Balancer::Ipvs).unwrap();
            table.apply(&[Change { frontend, old: None, new }]).unwrap();
            [1, 2]
        } else {
            lab.set(frontend, ClusterIp, Cluster, port);
            [2, 1]
        };
        let pods = "10.0.2.0/24".parse().unwrap();
        let nat = NatTable::new(Names::of("abcd"), pods, pods).without_admission();
        let ports = vec![HostPort::parse("", 80, 8080, "TCP").unwrap()];
        nat.open_ports("pod", PodPorts { address: [10, 0, 2, 3].into(), ports }).unwrap();
        let host_port = Frontend::new(lab.ip(1, 1), 80, Protocol::Tcp);
        assert_eq!(lab.answers(At::Outside, host_port), [[3, 2]], "{mode}");
        assert_eq!(lab.answers(At::Outside, frontend), [expected], "{mode}");
    }
}

#[test]
#[ignore = "needs a kernel with ip_vs: network/proxy/ipvs-in-qemu.sh"]
fn ipvs_carries_traffic() {
    carries_traffic(Mode::Ipvs);
    let mut lab = Lab::new(Mode::Ipvs, Family::V4);
    for scheduler in ["rr", "wrr", "lc", "wlc", "sh", "dh", "sed", "nq"] {
        lab.settings.config.ipvs.scheduler = Some(scheduler);
        lab.dataplane.configure(lab.settings.clone());
        lab.set(lab.tcp(1), ClusterIp, Cluster, lab.port(&[2], &[]));
        assert_eq!(lab.answers(At::Outside, lab.tcp(1)), [[2, 1]]);
        let listed = run("ipvsadm", &["-Ln"], "").unwrap();
        assert!(listed.contains(&format!("10.0.9.1:80 {scheduler}")), "{listed}");
        assert!(listed.contains("-> 10.0.2.2:8080"), "{listed}");
    }
}
