//! Services, network policies and Ingress of `coracle up`, with real pods. Each test has a network of its own.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::process::Command;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use nix::sched::{CloneFlags, setns};
use serde_json::json;
use tests::{
    Cluster, HOST_ADDRESS, Shell, Up, coracle, eventually, get, openssl, run, shims, until,
};

pub const NODE_PORT: &str = "127.0.0.1:30080";
/// Wait for a connection that may be dropped.
const SILENCE: Duration = Duration::from_millis(300);

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

pub fn kubectl(cluster: &Cluster, line: &str) -> String {
    cluster.kubectl(&words(line)).ok()
}

fn host(program: &str, line: &str) -> String {
    run(Command::new(program).args(words(line)), "").stdout
}

/// Creates the Service of the examples and returns its cluster IP with the port.
pub fn expose(cluster: &Cluster) -> String {
    cluster.kubectl_with(&["apply", "-f", "-"], include_str!("../../examples/node-port.yaml")).ok();
    cluster.field(&["service", "hello"], "{.spec.clusterIP}:80")
}

/// Starts a pod of that Service and returns its address.
pub fn pod(cluster: &Cluster, name: &str) -> String {
    kubectl(cluster, &format!("run {name} --image=coracle/hello:1 -l app=hello,name={name}"));
    kubectl(cluster, &format!("wait --for=condition=Ready pod/{name} --timeout=80s"));
    cluster.field(&["pod", name], "{.status.podIP}")
}

/// Runs `work` in the network of the pod with this address.
pub fn in_pod(cluster: &Cluster, address: &str, work: impl FnOnce()) {
    let enter = |network: File| setns(network, CloneFlags::CLONE_NEWNET).expect("run as root");
    let own = File::open("/proc/thread-self/ns/net").expect("readable");
    let found = shims(&cluster.data_dir).iter().any(|shim| {
        let children = fs::read_to_string(format!("/proc/{shim}/task/{shim}/children")).unwrap();
        enter(
            File::open(format!("/proc/{}/ns/net", words(&children)[0])).expect("a pause process"),
        );
        UdpSocket::bind((address, 0)).is_ok()
    });
    assert!(found, "no pod has {address}");
    work();
    enter(own);
}

fn connect(address: &str) -> Result<(), ErrorKind> {
    let stream = TcpStream::connect_timeout(&address.parse().expect("an address"), SILENCE);
    stream.map(drop).map_err(|error| error.kind())
}

/// Waits until exactly these pods have answered.
pub fn answered_by(address: &str, pods: &[&str]) {
    let mut seen = BTreeSet::new();
    until(&format!("{pods:?} at {address}"), || {
        let answer = connect(address).ok().and_then(|()| get(address).ok());
        seen.extend(answer.and_then(|it| Some(words(&it.body).get(2)?.to_string())));
        seen.iter().eq(pods).then_some(()).ok_or(seen.clone())
    });
}

fn set_mode(cluster: &Cluster, mode: &str) {
    let head = "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration";
    let text = format!("{head}\nmode: {mode}\nmetricsBindAddress: 127.0.0.1");
    let patch = json!({"data": {"config.conf": text}}).to_string();
    let command = ["-n", "kube-system", "patch", "configmap", "kube-proxy", "-p", &patch];
    eventually("the ConfigMap", || cluster.kubectl(&command).succeeded());
}

pub fn curl_finds(text: &str, arguments: &str) {
    until(&format!("{text:?} from curl {arguments}"), || {
        let answer = host("curl", &format!("-si --noproxy * --max-time 5 {arguments}"));
        answer.contains(text).then_some(()).ok_or(answer)
    });
}

pub fn event(cluster: &Cluster, text: &str) {
    eventually(text, || kubectl(cluster, "get events -A").contains(text));
}

fn assert_no_rules() {
    let all = [("nft", "list tables"), ("iptables-save", "-c"), ("ip", "link"), ("ip", "route")];
    let all = all.map(|(program, line)| host(program, line)).concat().to_lowercase();
    assert!(all.contains("host0") && !all.contains("cora") && !all.contains("kube"), "{all}");
}

#[test]
fn a_service_answers_in_every_mode_and_leaves_nothing() {
    let mut cluster = Up::containers().on_all_addresses().start();
    let service = expose(&cluster);
    for nothing in [&service, "10.96.0.1:81", "10.96.0.2:80"] {
        eventually("a refusal", || connect(nothing) == Err(ErrorKind::ConnectionRefused));
    }
    let [a, _] = ["a", "b"].map(|name| pod(&cluster, name));
    for mode in ["nftables", "userspace", "iptables"] {
        set_mode(&cluster, mode);
        curl_finds(mode, "127.0.0.1:10249/proxyMode");
        assert_eq!(host("nft", "list tables").contains("-services"), mode == "nftables");
        for address in [&service, NODE_PORT, &format!("{HOST_ADDRESS}:30080")] {
            answered_by(address, &["a", "b"]);
        }
        in_pod(&cluster, &a, || {
            answered_by(&service, &["a", "b"]);
            let authority = cluster.data_dir.join("pki/ca.crt");
            curl_finds(
                "\nok",
                &format!("--cacert {} https://10.96.0.1/livez", authority.display()),
            );
        });
    }
    set_mode(&cluster, "ebpf");
    event(&cluster, "mode: invalid value");
    assert!(host("iptables", "-t nat -nL KUBE-SERVICES").contains("default/hello:http cluster IP"));
    cluster.kill();
    run(coracle().args(["clean", "--data-dir"]).arg(&cluster.data_dir), "").ok();
    assert_no_rules();
}

#[test]
fn services_of_the_mode_userspace_share_their_ports_with_the_ingress() {
    let up = Up::containers().on_all_addresses().arg("--ingress");
    let mut cluster = up.arg("--kube-proxy-arg=proxy-mode=userspace").start();
    let service = expose(&cluster);
    pod(&cluster, "a");
    kubectl(&cluster, "create ingress hello --rule=hello.example/*=hello:80");
    let check = |cluster: &Cluster| {
        curl_finds("userspace", "127.0.0.1:10249/proxyMode");
        answered_by(&service, &["a"]);
        let authority = cluster.data_dir.join("pki/ca.crt");
        curl_finds("\nok", &format!("--cacert {} https://10.96.0.1/livez", authority.display()));
        curl_finds("200 OK", &format!("-H Host:hello.example {HOST_ADDRESS}"));
        assert!(!kubectl(cluster, "get events -A").contains("FailedToListen"));
        let taken = TcpListener::bind("0.0.0.0:80").map(drop).map_err(|error| error.kind());
        assert_eq!(taken, Err(ErrorKind::AddrInUse));
    };
    check(&cluster);
    cluster.stop();
    cluster.restart();
    check(&cluster);
}

#[test]
fn an_external_address_is_taken_unless_the_host_depends_on_it() {
    let shell = Shell::new();
    let needed = ["198.51.100.254", "198.51.100.11", "198.51.100.12", "198.51.100.53"];
    let [_, one_way, other_way, name_server] = needed;
    let free = "198.51.100.77";
    let patch = json!({"spec": {"externalIPs": ([&needed[..], &[free]].concat())}});
    shell.ok(&format!(
        "echo nameserver {name_server} >/etc/resolv.conf
        ip route add 203.0.113.0/24 nexthop via {one_way} nexthop via {other_way}
        coracle up -d --runtime containers --bind-address 0.0.0.0 --kube-proxy-arg=proxy-mode=userspace
        kubectl create service clusterip shop --tcp=8000; kubectl patch service shop -p '{patch}'"
    ));
    let is_own = |address: &str| UdpSocket::bind((address, 0)).is_ok();
    eventually("the free address", || is_own(free));
    assert_eq!(needed.map(is_own), [false; 4]);
}

/// Serves a namespace's node port, and its Ingress of the same name, from the test. It answers nothing, and passes on
/// each connection.
fn silent_backend(shell: &Shell, namespace: &str, node_port: u16) -> Receiver<TcpStream> {
    let listener = TcpListener::bind((HOST_ADDRESS, 0)).expect("a free port");
    let port = listener.local_addr().expect("bound").port();
    let (accepted, connections) = channel();
    std::thread::spawn(move || {
        listener.incoming().flatten().try_for_each(|one| accepted.send(one))
    });
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"},
        "spec": {"type": "NodePort", "ports": [{"port": 80, "nodePort": node_port}]},
    });
    let slice = json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": "web", "labels": {"kubernetes.io/service-name": "web"}},
        "endpoints": [{"addresses": [HOST_ADDRESS]}], "ports": [{"name": "", "port": port}],
    });
    shell.ok(&format!(
        "kubectl create namespace {namespace}
        echo '{slice} {service}' | kubectl -n {namespace} create -f -
        kubectl -n {namespace} create ingress web --rule '{namespace}/*=web:80'"
    ));
    connections
}

#[test]
fn a_crowd_of_one_namespace_leaves_room_for_anothers_clients() {
    let shell = Shell::new();
    // Descriptors for 140 relayed connections.
    shell.ok("ulimit -n 1024; coracle up -d --runtime containers --ingress");
    let busy = silent_backend(&shell, "busy", 30080);
    let calm = silent_backend(&shell, "calm", 30081);
    let ask = |host: &str, port: u16| {
        let mut client = TcpStream::connect(("127.0.0.1", port))?;
        write!(client, "GET / HTTP/1.1\r\nhost: {host}\r\n\r\n").map(|()| client)
    };
    for (busy_port, calm_port) in [(30080, 30081), (80, 80), (30080, 80), (80, 30081)] {
        for (host, port, backend) in [("busy", busy_port, &busy), ("calm", calm_port, &calm)] {
            eventually("a route", || {
                let _client = ask(host, port);
                backend.recv_timeout(SILENCE).is_ok()
            });
        }
        let crowd: Vec<TcpStream> =
            (0..160).map(|_| ask("busy", busy_port).expect("connected")).collect();
        let mut held = Vec::new();
        eventually("the crowd", || {
            held.extend(busy.try_iter());
            held.len() >= 90
        });
        let visitors = [(); 5].map(|()| ask("calm", calm_port).expect("connected"));
        let mut served = Vec::new();
        eventually(&format!("visitors at {calm_port} beside a crowd at {busy_port}"), || {
            served.extend(calm.try_iter());
            served.len() >= visitors.len()
        });
        drop((crowd, held));
        while busy.recv_timeout(SILENCE).is_ok() {}
    }
}

#[test]
fn two_clusters_share_a_host() {
    let mut clusters = [(); 2].map(|()| Up::containers().on_all_addresses().start());
    let mut pods = vec![];
    for (cluster, name) in clusters.iter().zip(["first", "second"]) {
        pods.push((pod(cluster, name), name));
        kubectl(cluster, &format!("expose pod {name} --port=8080 --cluster-ip=10.96.0.80"));
        expose(cluster);
        answered_by(NODE_PORT, &["first"]);
    }
    event(&clusters[1], "cannot listen on node port 30080/tcp");
    set_mode(&clusters[1], "iptables");
    event(&clusters[1], "another cluster was started first");
    for (cluster, (address, name)) in clusters.iter().zip(&pods) {
        in_pod(cluster, address, || answered_by("10.96.0.80:8080", &[name]));
    }
    answered_by(&format!("{HOST_ADDRESS}:30080"), &["first"]);
    for (cluster, (_, name)) in clusters.iter_mut().zip(&pods) {
        answered_by("10.96.0.80:8080", &[name]);
        cluster.stop();
    }
    assert_no_rules();
}

#[test]
fn load_balancers_and_ingresses_lead_to_pods_and_policies_guard_them() {
    let mut cluster = Up::containers()
        .on_all_addresses()
        .arg("--ingress")
        .arg("--load-balancer-pool=198.51.100.240")
        .start();
    let [a, b] = ["a", "b"].map(|name| pod(&cluster, name));
    kubectl(&cluster, "expose pod a --port=81 --target-port=8080 --type=LoadBalancer");
    let balancer = "198.51.100.240:81";
    answered_by(balancer, &["a"]);
    tests::Namespace::host(2).enter(|| answered_by(balancer, &["a"]));
    kubectl(&cluster, r#"patch service a -p {"spec":{"externalTrafficPolicy":"Local"}}"#);
    let check = cluster.field(&["service", "a"], "127.0.0.1:{.spec.healthCheckNodePort}");
    curl_finds(r#""localEndpoints":1"#, &check);

    let directory = tempfile::tempdir().expect("a temporary directory");
    let [crt, key] = ["crt", "key"].map(|name| directory.path().join(name).display().to_string());
    let new = "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=a.test";
    run(&mut openssl(&words(&format!("{new} -out {crt} -keyout {key}"))), "").ok();
    kubectl(&cluster, &format!("create secret tls a --cert={crt} --key={key}"));
    kubectl(&cluster, "create ingress a --rule=a.test/*=a:81,tls=a --rule=b.test/*=none:80");
    curl_finds("HTTP/1.1 308", "-H Host:a.test 127.0.0.1");
    kubectl(&cluster, "annotate ingress a nginx.ingress.kubernetes.io/ssl-redirect=false");
    curl_finds("hello from a", "-H Host:a.test 127.0.0.1");
    curl_finds(
        "HTTP/2 200",
        &format!("--cacert {crt} --resolve a.test:443:127.0.0.1 https://a.test"),
    );
    curl_finds("HTTP/1.1 503", "-H Host:b.test 127.0.0.1");
    curl_finds("HTTP/1.1 404", "127.0.0.1");

    let only = |name| json!({"matchLabels": {"name": name}});
    let from_b = |port| json!([{"from": [{"podSelector": only("b")}], "ports": [{"port": port}]}]);
    let not_a =
        json!([{"to": [{"ipBlock": {"cidr": "0.0.0.0/0", "except": [format!("{a}/32")]}}]}]);
    let direct = format!("{a}:8080");
    for (spec, expected) in [
        (json!({"podSelector": only("a"), "ingress": from_b(81)}), Err(ErrorKind::TimedOut)),
        (json!({"podSelector": only("a"), "ingress": from_b(8080)}), Ok(())),
        (
            json!({"podSelector": {}, "policyTypes": ["Egress"], "egress": not_a}),
            Err(ErrorKind::TimedOut),
        ),
    ] {
        let policy = json!({
            "apiVersion": "networking.k8s.io/v1",
            "kind": "NetworkPolicy",
            "metadata": {"name": "p"},
            "spec": spec,
        });
        cluster.kubectl_with(&["apply", "-f", "-"], &policy.to_string()).ok();
        for address in [&direct, balancer] {
            in_pod(&cluster, &b, || eventually(&spec.to_string(), || connect(address) == expected));
        }
        let through_ingress = if expected.is_ok() { "hello from a" } else { "HTTP/1.1 403" };
        in_pod(&cluster, &b, || {
            curl_finds(through_ingress, &format!("-H Host:a.test {HOST_ADDRESS}"))
        });
        answered_by(&direct, &["a"]);
    }
    cluster.stop();
    assert_no_rules();
}

#[test]
fn the_proxy_runs_alone() {
    let cluster = Up::containers().arg("--no-proxy").start();
    let _taken = TcpListener::bind("127.0.0.1:10249").expect("a network of our own");
    let service = expose(&cluster);
    pod(&cluster, "a");
    let mut command = coracle();
    command.args(["proxy", "--kubeconfig"]).arg(cluster.kubeconfig());
    let proxy = tests::Process::start(command);
    answered_by(&service, &["a"]);
    curl_finds(r#""healthy":true"#, "127.0.0.1:10256/healthz");
    event(&cluster, "metrics on 127.0.0.1:10249");
    drop(proxy);
    answered_by(&service, &["a"]);
    run(coracle().args(["proxy", "--cleanup"]), "").ok();
    assert!(!host("nft", "list tables").contains("kube-proxy"));
    for (flag, advice) in [("--proxy-mode=x", "use nftables"), ("--master=x", "--kubeconfig")] {
        assert!(run(coracle().args(["proxy", flag]), "").err().contains(advice), "{flag}");
    }
}
