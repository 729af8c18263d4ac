//! Pods across hosts, which are network namespaces, and CNI both ways. Needs root.

use std::fs;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::time::Duration;

use serde_json::json;
use tempfile::TempDir;
use tests::{
    Answer, Cluster, HOST_ADDRESS, Namespace, Process, Up, container_processes, coracle,
    eventually, ip, run, until,
};

use crate::firewalls;

/// Timeout of one attempt among many.
const ATTEMPT: Duration = Duration::from_millis(500);

fn directory() -> TempDir {
    tempfile::tempdir().expect("a temporary directory can be made")
}

/// `coracle` with the words of a line, in a directory.
fn command(directory: &TempDir, line: &str) -> Command {
    let mut command = coracle();
    command.current_dir(directory).args(line.split(' '));
    command
}

pub fn kubectl(cluster: &Cluster, line: &str) -> Answer {
    cluster.kubectl(&line.split(' ').collect::<Vec<_>>())
}

/// Waits until what `look` returns has `part` in it.
pub fn shows(part: &str, mut look: impl FnMut() -> String) {
    until(part, || {
        let text = look();
        text.contains(part).then_some(()).ok_or(text)
    });
}

/// A request of several full packets.
pub fn call(address: &str) -> String {
    let attempt = || -> io::Result<String> {
        let mut stream =
            TcpStream::connect_timeout(&address.parse().expect("an address"), ATTEMPT)?;
        stream.set_read_timeout(Some(2 * ATTEMPT))?;
        stream.write_all(
            format!("GET / HTTP/1.0\r\nFill: {}\r\n\r\n", "x".repeat(8000)).as_bytes(),
        )?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).map(|_| answer)
    };
    attempt().unwrap_or_else(|error| error.to_string())
}

/// Address and network of a pod, once it runs.
pub fn running(cluster: &Cluster, name: &str) -> (String, Namespace) {
    kubectl(cluster, &format!("wait pod {name} --for=condition=Ready --timeout=80s")).ok();
    let id = cluster.field(&["pod", name], "{.status.containerStatuses[0].containerID}");
    (
        cluster.field(&["pod", name], "{.status.podIP}"),
        Namespace::of_process(container_processes(&id)[0]),
    )
}

/// The node `second` with real containers, on a host of its own.
pub struct Joined {
    host: Namespace,
    pub directory: TempDir,
    pub kubelet: Option<Process>,
}

impl Joined {
    pub fn new(cluster: &Cluster) -> Self {
        let (host, directory) = (Namespace::host(2), directory());
        let mut token = command(&directory, "token create --print-kubeconfig");
        let kubeconfig = run(token.arg("--kubeconfig").arg(cluster.kubeconfig()), "").ok();
        fs::write(directory.path().join("join"), kubeconfig.replace("127.0.0.1", HOST_ADDRESS))
            .expect("writable");
        Self { host, directory, kubelet: None }
    }

    pub fn start(&mut self) {
        let line = "kubelet --runtime=containers --hostname-override=second --root-dir=root --kubeconfig=conf \
                    --bootstrap-kubeconfig=join --subnet-file=subnet.env --log-level=error";
        let command = command(&self.directory, line);
        self.kubelet.insert(self.host.enter(|| Process::start(command))).take(1);
    }
}

impl Drop for Joined {
    fn drop(&mut self) {
        self.kubelet = None;
        let mut clean = command(&self.directory, "clean --data-dir root");
        if std::thread::panicking() {
            return drop(self.host.enter(|| run(&mut clean, "")));
        }
        let left = self.host.enter(|| {
            // The start of any other cluster locks this one's record for a moment.
            eventually("the removal", || run(&mut clean, "").succeeded());
            ip("link\nroute")
        });
        assert!(!left.contains("flannel") && !left.contains("10.244"), "{left}");
    }
}

fn set_backend(cluster: &Cluster, backend: &str) {
    let conf = json!({"Network": "10.244.0.0/16", "Backend": {"Type": backend}}).to_string();
    let patch = json!({"data": {"net-conf.json": conf}});
    let line = format!("-n kube-flannel patch configmap kube-flannel-cfg -p {patch}");
    eventually("the ConfigMap", || kubectl(cluster, &line).succeeded());
}

#[test]
fn pods_of_two_hosts_talk_over_each_back_end() {
    let files = directory();
    let env = files.path().join("subnet.env");
    let up = Up::containers().on_all_addresses().arg("--cluster-cidr=10.244.0.0/16,fd00::/56");
    // Of the host's own ports, the operator opens that of the API.
    firewalls::close("iptables-nft");
    firewalls::close("ip6tables-nft");
    let mut cluster = up.arg(format!("--subnet-file={}", env.display())).start();
    let api = cluster.kubectl(&["config", "view", "-o=jsonpath={..server}"]).ok();
    let port = api.rsplit(':').next().expect("a port");
    firewalls::shell(&format!("iptables-nft -A INPUT -p tcp --dport {port} -j ACCEPT"));
    kubectl(&cluster, "run a --image=coracle/hello:1").ok();
    let (a, in_a) = running(&cluster, "a");
    eventually("DNS", || kubectl(&cluster, "-n kube-system get service kube-dns").succeeded());
    assert!(!ip("link").contains("flannel") && !env.exists(), "one node needs no tunnel");

    let mut second = Joined::new(&cluster);
    second.start();
    kubectl(
        &cluster,
        r#"run b --image=coracle/hello:1 --overrides={"spec":{"nodeName":"second"}}"#,
    )
    .ok();
    kubectl(&cluster, "expose pod b --port=8080 --type=NodePort --cluster-ip=10.96.0.80").ok();
    let (b, in_b) = running(&cluster, "b");
    let ipv6_of_a = cluster.field(&["pod", "a"], "[{.status.podIPs[1].ip}]:8080");
    let talk = || {
        in_a.enter(|| shows("hello from b", || call(&format!("{b}:8080"))));
        in_b.enter(|| shows("hello from a", || call(&format!("{a}:8080"))));
        in_b.enter(|| shows("hello from a", || call(&ipv6_of_a)));
    };
    // By falling MTU, so that pods have to learn each.
    for (backend, interface, mtu) in
        [("host-gw", "eth0", 1500), ("udp", "flannel0", 1472), ("vxlan", "flannel.1", 1450)]
    {
        set_backend(&cluster, backend);
        shows(&format!("SUBNET=fd00::1/64\nFLANNEL_MTU={mtu}"), || {
            fs::read_to_string(&env).unwrap_or_default()
        });
        second.host.enter(|| shows(interface, || ip("route show 10.244.0.0/24")));
        talk();
    }
    shows(&format!("{b} GET"), || kubectl(&cluster, "logs a").stdout);

    in_a.enter(|| shows("hello from b", || call("10.96.0.80:8080")));
    let node_port = cluster.field(&["service", "b"], "{.spec.ports[0].nodePort}");
    Namespace::host(3)
        .enter(|| shows("hello from b", || call(&format!("{HOST_ADDRESS}:{node_port}"))));
    shows("10.96.0.80", || kubectl(&cluster, "exec b -- nslookup b").stdout);

    let status =
        || run(coracle().args(["status", "--kubeconfig"]).arg(cluster.kubeconfig()), "").stdout;
    let rule = "PREROUTING -t raw -p udp --dport 8472 -j DROP";
    firewalls::shell(&format!("iptables-nft -A {rule}"));
    shows("node second: PodsUnreachable", status);
    firewalls::shell(&format!("iptables-nft -D {rule}"));
    shows("No problems.", status);

    set_backend(&cluster, "pigeon");
    shows("vxlan stays in force", || {
        cluster.field(&["node", "second"], "{.status.conditions[*].message}")
    });
    ip("link delete flannel.1");
    talk();

    second.kubelet = None;
    kubectl(&cluster, "delete node second").ok();
    eventually("the end of the tunnel", || !ip("link\nroute").contains("flannel"));
    second.start();
    shows("10.244.1.0/24 via 10.244.1.0 dev flannel.1", || ip("route"));
    in_a.enter(|| shows("refused", || call("10.244.1.1:1")));

    calico_replaces_flannel(&cluster, &second, &in_a);

    drop(second);
    cluster.stop();
    let left = ip("link\nroute show table all") + &firewalls::shell("nft list ruleset");
    assert!(
        !left.contains("fd00")
            && !left.contains("coracle")
            && !left.contains("flannel")
            && !left.contains("10.244")
            && !env.exists(),
        "{left}"
    );
}

/// A new pod has a host route, BGP leads to it, and its node enforces policies.
fn calico_replaces_flannel(cluster: &Cluster, second: &Joined, client: &Namespace) {
    cluster.kubectl_with(&["create", "-f", "-"], include_str!("../../examples/calico.yaml")).ok();
    second.host.enter(|| shows(&format!("10.244.0.0/24 via {HOST_ADDRESS}"), || ip("route")));
    kubectl(cluster, r#"run c --image=coracle/hello:1 --overrides={"spec":{"nodeName":"second"}}"#)
        .ok();
    let (c, in_c) = running(cluster, "c");
    assert!(in_c.enter(|| ip("route")).contains("default via 10.244.1.1"));
    let ipv6 = cluster.field(&["pod", "c"], "[{.status.podIPs[1].ip}]:8080");
    for address in [&format!("{c}:8080"), &ipv6] {
        client.enter(|| shows("hello from c", || call(address)));
    }
    let policy = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: none}, spec: {podSelector: {}}}";
    cluster.kubectl_with(&["create", "-f", "-"], &format!("---\n{policy}")).ok();
    client.enter(|| shows("timed out", || call(&ipv6)));
}

#[test]
fn the_kubelet_runs_stock_plug_ins_and_ours() {
    let upstream = tests::require_cni_plugins();
    let files = directory();
    let path = files.path().display();
    let configure = |first| {
        let plugins = [first, json!({"type": "portmap", "capabilities": {"portMappings": true}})];
        let list = json!({"cniVersion": "1.0.0", "name": "net", "plugins": plugins});
        fs::write(files.path().join("10.conflist"), list.to_string()).expect("writable");
    };
    let up = Up::containers().arg(format!("--cni-conf-dir={path}"));
    let cluster = up.arg(format!("--cni-bin-dir={path},{}", upstream.display())).start();

    let ipam = json!({"type": "host-local", "subnet": "10.7.0.0/24", "dataDir": files.path(), "routes": [{"dst": "0.0.0.0/0"}]});
    configure(json!({"type": "bridge", "bridge": "stock0", "isGateway": true, "ipam": ipam}));
    let container = json!({"name": "a", "image": "coracle/hello:1", "ports": [{"containerPort": 8080, "hostPort": 80}]});
    kubectl(
        &cluster,
        &format!("run a --image=a --overrides={}", json!({"spec": {"containers": [container]}})),
    )
    .ok();
    let lease = files.path().join("net").join(running(&cluster, "a").0);
    shows("hello from a at 10.7.0.", || call("127.0.0.1:80"));
    assert!(!call(&format!("{HOST_ADDRESS}:80")).contains("hello"), "portmap has the one address");

    let env = files.path().join("subnet.env");
    configure(json!({"type": "coracle", "subnetFile": env, "dataDir": files.path().join("ours")}));
    kubectl(&cluster, "run b --image=coracle/hello:1").ok();
    shows("CNI plugin \"coracle\" is not in", || kubectl(&cluster, "get events").stdout);
    std::os::unix::fs::symlink(coracle().get_program(), files.path().join("coracle"))
        .expect("writable");
    fs::write(files.path().join("conf"), r#"{"Network": "10.244.0.0/16"}"#).expect("writable");
    let mut flanneld = command(
        &files,
        "network -kube-subnet-mgr -net-config-path conf -subnet-file subnet.env -kubeconfig-file",
    );
    flanneld.arg(cluster.kubeconfig()).env_remove("NODE_NAME");
    let _flanneld = Process::start(flanneld);
    let (b, in_b) = running(&cluster, "b");
    shows("hello from b at 10.244.0.", || call(&format!("{b}:8080")));
    assert!(in_b.enter(|| ip("link show eth0")).contains("mtu 1472"));

    // DEL goes to the plug-ins that made the pod, not to those that are configured now.
    assert!(lease.exists());
    kubectl(&cluster, "delete pod a").ok();
    eventually("the release of the address", || !lease.exists());
}

#[test]
fn hosts_without_kubernetes_lease_their_ranges_in_etcd() {
    let (hosts, files) = ([2, 3].map(Namespace::host), directory());
    let url = format!("http://{HOST_ADDRESS}:2379");
    let urls = format!("--listen-client-urls={url} --advertise-client-urls={url}");
    let store = format!("store --data-dir=store --log-level=error {urls}");
    let _store = Process::start(command(&files, &store));
    let conf =
        json!({"Network": "10.5.0.0/16", "Backend": {"Type": "vxlan", "VNI": 7, "Port": 4789}});
    let put = format!("ctl --endpoints={url} put /coreos.com/network/config {conf}");
    eventually("the store", || run(&mut command(&files, &put), "").succeeded());
    let _daemons = [0, 1].map(|at| {
        let line =
            format!("network --ip-masq --iface=eth0 --etcd-endpoints={url} --subnet-file={at}.env");
        hosts[at].enter(|| Process::start(command(&files, &line)))
    });

    let pods = [Namespace::empty(), Namespace::empty()];
    let cni = |at: usize, verb| {
        let container = if at == 0 { "c" } else { "another" };
        let valid = [json!({"containerID": container, "ifname": "net1"})];
        let config = json!({"cniVersion": "1.1.0", "name": "n", "cni.dev/valid-attachments": valid,
            "subnetFile": format!("{at}.env"), "dataDir": at.to_string()});
        let mut plugin = coracle();
        plugin.current_dir(&files).env("CNI_NETNS", pods[at].path());
        plugin.envs([("CNI_COMMAND", verb), ("CNI_CONTAINERID", "c"), ("CNI_IFNAME", "net1")]);
        hosts[at].enter(|| run(&mut plugin, &config.to_string()))
    };
    let [client, server] = [0, 1].map(|at| {
        eventually("a lease", || files.path().join(format!("{at}.env")).exists());
        cni(at, "ADD").json()["ips"][0]["address"].as_str().expect("an address").replace("/24", "")
    });
    let listener =
        pods[1].enter(|| TcpListener::bind((server.as_str(), 80))).expect("its own address");
    let address = listener.local_addr().expect("bound");
    let _stream =
        pods[0].enter(|| until("the other pod", || TcpStream::connect_timeout(&address, ATTEMPT)));
    assert_eq!(listener.accept().expect("a connection").1.ip().to_string(), client);
    for (at, is_kept) in [(0, true), (1, false)] {
        assert_eq!(
            ["STATUS", "GC", "CHECK"].map(|verb| cni(at, verb).succeeded()),
            [true, true, is_kept]
        );
    }
    assert_eq!(
        ["CHECK", "DEL", "DEL", "CHECK"].map(|verb| cni(0, verb).succeeded()),
        [true, true, true, false]
    );
}

#[test]
fn simulated_nodes_say_that_they_do_not_use_the_range_of_the_flag() {
    let says_so = |up: Up| {
        let data = directory();
        let cluster = Process::start(up.command(data.path()));
        let lines = std::iter::repeat_with(|| cluster.next_line().expect("a running cluster"));
        let mut greeting = lines.take_while(|line| !line.starts_with("Ctrl-C"));
        greeting.any(|line| line.starts_with("note: --cluster-cidr"))
    };
    let range = "--cluster-cidr=10.5.0.0/16";
    let clusters = [Up::hollow().arg(range), Up::hollow(), Up::bare().arg(range)];
    assert_eq!(clusters.map(says_so), [true, false, false]);
}

#[test]
fn a_node_and_a_stock_bird_learn_routes_from_each_other() {
    let (router, files) = (Namespace::host(2), directory());
    let cluster = Up::bare().arg("--cluster-cidr=10.5.0.0/16").start();
    let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}});
    cluster.kubectl_with(&["create", "-f", "-"], &node.to_string()).ok();
    let config = format!(
        "router id 198.51.100.2; protocol device {{}} protocol kernel {{ ipv4 {{ export all; }}; }}
         protocol static {{ ipv4; route 10.5.9.0/24 blackhole; }}
         protocol bgp {{ local as 65000; neighbor {HOST_ADDRESS} as 64512; passive; error wait time 0, 0;
                         ipv4 {{ import all; export all; }}; }}"
    );
    fs::write(files.path().join("bird.conf"), config).expect("writable");
    let mut bird = Command::new(tests::require_tool("bird"));
    bird.current_dir(&files).args(["-f", "-c", "bird.conf", "-s", "bird.socket"]);
    let _bird = router.enter(|| Process::start(bird));
    let start = |kind: &str, asn: u32| {
        let backend = json!({"Type": kind, "Peers": [{"Address": "198.51.100.2", "ASN": asn}]});
        let conf = json!({"Network": "10.5.0.0/16", "Backend": backend});
        fs::write(files.path().join("conf"), conf.to_string()).expect("writable");
        let line = "network -kube-subnet-mgr -node-name n -net-config-path conf -subnet-file env";
        let mut flanneld = command(&files, line);
        flanneld.arg("-kubeconfig-file").arg(cluster.kubeconfig());
        Process::start(flanneld)
    };
    let mistaken = start("bgp", 65001);
    shows("it is in AS 65000", || cluster.field(&["node", "n"], "{.status.conditions[*].message}"));
    drop(mistaken);
    let _flanneld = start("calico", 65000);
    shows("10.5.9.0/24 via 198.51.100.2", || ip("route"));
    router.enter(|| shows(&format!("10.5.0.0/24 via {HOST_ADDRESS}"), || ip("route")));
}
