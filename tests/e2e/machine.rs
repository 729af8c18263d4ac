//! The ways from pods and nodes to their machine. Each test has a network and resolver files of its own.

use std::fs;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream, UdpSocket};
use std::process::Command;
use std::sync::{Arc, Mutex, mpsc};

use nix::sched::CloneFlags;
use tests::{
    Cluster, HOST_ADDRESS, Namespace, Up, as_nobody, coracle, eventually, get, ip, isolate_network,
    run, unshare, until,
};

use super::local_registry::{address, push};
use super::rootless::Installed;
use super::streams::sh;

const NAME: &str = "host.coracle.internal";

/// Gives the test a machine that knows no names, and whose name server is on its loopback.
fn prepare_machine() -> tempfile::TempDir {
    isolate_network();
    unshare(CloneFlags::CLONE_NEWNS);
    run(Command::new("mount").args(["--make-rprivate", "/"]), "").ok();
    let files = tempfile::tempdir().expect("a temporary directory can be made");
    for (name, text) in [("hosts", "127.0.0.1 localhost"), ("resolv.conf", "nameserver 127.0.0.53")]
    {
        let own = files.path().join(name);
        fs::write(&own, format!("{text}\n")).expect("writable");
        run(Command::new("mount").arg("--bind").arg(own).arg(format!("/etc/{name}")), "").ok();
    }
    files
}

/// Answers each request at a free port of `address` with a page, and returns the port.
fn serve(address: &str, page: &'static str) -> u16 {
    let listener = TcpListener::bind((address, 0)).expect("a port");
    let port = listener.local_addr().expect("bound").port();
    let answer = move |mut client: TcpStream| {
        client.read(&mut [0; 4096]).and_then(|_| write!(client, "HTTP/1.0 200 OK\r\n\r\n{page}"))
    };
    std::thread::spawn(move || listener.incoming().flatten().map(answer).for_each(drop));
    port
}

/// Answers each query for an address under `test` or `com` with 192.0.2.`last`, and any other with none.
pub fn serve_names(address: &str, last: u8) {
    let socket = UdpSocket::bind((address, 53)).expect("our own network");
    std::thread::spawn(move || {
        let mut query = [0; 512];
        while let Ok((length, client)) = socket.recv_from(&mut query) {
            let mut answer = query[..length].to_vec();
            answer[2] |= 0x80;
            let questions: [&[u8]; 2] = [b"\x04test\0\0\x01\0\x01", b"\x03com\0\0\x01\0\x01"];
            if questions.iter().any(|end| answer.ends_with(end)) {
                answer[7] = 1;
                answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 192, 0, 2, last]);
            }
            socket.send_to(&answer, client).expect("loopback");
        }
    });
}

fn create_pod(cluster: &Cluster, name: &str, image: &str, spec: &str) {
    let overrides = format!(r#"--overrides={{"spec": {{{spec}}}}}"#);
    cluster.kubectl(&["run", name, "--image", image, &overrides, "--", "pause"]).ok();
}

fn start_pod(cluster: &Cluster, name: &str, spec: &str) {
    create_pod(cluster, name, "coracle/hello:1", spec);
    await_pod(cluster, name);
}

fn await_pod(cluster: &Cluster, name: &str) {
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod", name, "--timeout=80s"]).ok();
}

fn fetch(cluster: &Cluster, pod: &str, url: &str) -> Result<String, String> {
    let answer = sh(cluster, pod, &format!("curl -f {url}"));
    if answer.code == Some(0) { Ok(answer.ok()) } else { Err(answer.err()) }
}

fn registry_port(cluster: &Cluster) -> String {
    address(cluster).replace("localhost:", "")
}

/// Starts the pods `app` and `host`, of which the second has its node's network.
fn pods_reach_the_machine_and_its_registry(up: Up) -> Cluster {
    let named = serve("127.0.0.1", "named");
    let cluster = up.arg("--registry").arg(format!("--machine-ports={named}")).start();
    let (open, private) = (serve("0.0.0.0", "database"), serve("127.0.0.1", "private"));
    start_pod(&cluster, "app", "");
    start_pod(&cluster, "host", r#""hostNetwork": true"#);
    let registry = format!("http://{NAME}:{}/v2/", registry_port(&cluster));
    for pod in ["app", "host"] {
        assert_eq!(until("the registry", || fetch(&cluster, pod, &registry)), "{}");
        let page = fetch(&cluster, pod, &format!("http://{NAME}:{named}/"));
        assert_eq!(page.as_deref(), Ok("named"), "{pod}");
        for name in [NAME, "host.docker.internal"] {
            let page = fetch(&cluster, pod, &format!("http://{name}:{open}/"));
            assert_eq!(page.as_deref(), Ok("database"), "{pod} asks {name}");
        }
    }
    fetch(&cluster, "app", &format!("http://{NAME}:{private}/")).expect_err("on loopback");
    get(&format!("{HOST_ADDRESS}:{}", registry_port(&cluster))).expect_err("not for the network");
    cluster
}

#[test]
fn roots_pods_reach_the_machine_and_a_registry_that_refuses_other_machines() {
    let (_files, neighbour) = (prepare_machine(), Namespace::host(7));
    // A new namespace inherits this. Where it is off, the cluster's filter drops the request before the registry sees it.
    fs::write("/proc/sys/net/ipv4/ip_forward", "1").expect("our own network");
    let cluster = pods_reach_the_machine_and_its_registry(Up::containers().on_all_addresses());
    let range = cluster.field(&["nodes"], "{.items[0].spec.podCIDR}");
    let bridge = format!("{}:{}", range.replace(".0/24", ".1"), registry_port(&cluster));
    neighbour.enter(|| {
        ip(&format!("route add {range} via {HOST_ADDRESS}"));
        let answer = tests::request(&bridge, "GET", "/v2/", &[], &[]).expect("an answer");
        assert_eq!((answer.code, answer.body.as_str()), (403, ""));
    });
}

#[test]
fn a_users_pods_reach_the_machine_and_its_registry() {
    let (_files, installed) = (prepare_machine(), Installed::new());
    pods_reach_the_machine_and_its_registry(installed.up());
}

/// `command` makes a command of the cluster's user.
fn isolated_nodes_share_the_machine(up: Up, command: impl Fn() -> Command) {
    serve_names("127.0.0.53", 1);
    serve_names("::1", 2);
    // As a registry of the user's own: its port is not the cluster's.
    let other = Up::bare().arg("--registry").arg("--registry-port=0").start();
    let up = up.arg("--isolated").arg("--nodes=2").arg("--node-prefix=t");
    let cluster = pods_reach_the_machine_and_its_registry(up);
    let own = format!("http://{NAME}:{}/v2/", registry_port(&other));
    fetch(&cluster, "app", &own).expect_err("only pulls get there");

    for (server, name, expected) in
        [("127.0.0.53", "a.test.", "192.0.2.1"), ("::1", "b.test.", "192.0.2.2")]
    {
        fs::write("/etc/resolv.conf", format!("nameserver {server}\n")).expect("the test's own");
        for pod in ["app", "host"] {
            let found = sh(&cluster, pod, &format!("nslookup {name}")).ok();
            assert!(found.contains(expected), "{pod}: {found}");
        }
    }

    push(&cluster, &address(&cluster), "built-in");
    push(&cluster, &address(&other), "own");
    let images =
        [format!("{}/app:built-in", address(&cluster)), format!("{}/app:own", address(&other))];
    let mut pods = vec![];
    for (number, image) in images.iter().enumerate() {
        for node in ["t-control-plane", "t-worker"] {
            pods.push(format!("{node}-{number}"));
            create_pod(&cluster, &pods[pods.len() - 1], image, &format!(r#""nodeName": "{node}""#));
        }
    }
    pods.iter().for_each(|pod| await_pod(&cluster, pod));
    let events = cluster.kubectl(&["get", "events", "--field-selector=reason=Failed", "-o=name"]);
    assert_eq!(events.ok(), "");

    let image = |arguments: &[&str]| {
        run(command().arg("image").args(arguments).arg("--data-dir").arg(&cluster.data_dir), "")
            .ok()
    };
    assert_eq!(image(&["ls"]).matches("/app:").count(), 2);
    cluster.kubectl(&["delete", "pod", &pods[0], &pods[2], &pods[3], "--timeout=80s"]).ok();
    eventually("the removal of the unused image", || {
        image(&["prune", "--all"]).contains("app:own")
    });
    assert!(image(&["ls"]).contains("app:built-in"));
}

#[test]
fn roots_isolated_nodes_share_the_machine() {
    let _files = prepare_machine();
    isolated_nodes_share_the_machine(Up::containers(), coracle);
}

#[test]
fn a_users_isolated_nodes_share_the_machine() {
    let (_files, installed) = (prepare_machine(), Installed::new());
    isolated_nodes_share_the_machine(installed.up(), || as_nobody(installed.binary()));
}

#[test]
fn isolated_nodes_fill_the_users_cache_and_pods_reach_an_ingress_that_keeps_its_port() {
    let files = prepare_machine();
    let cache = files.path().join("cache");
    let _taken =
        [80, 8080].map(|port| TcpListener::bind(("0.0.0.0", port)).expect("our own network"));
    let flags = "--isolated --ingress --registry --registry-port=5001 \
        --registry-mirror=registry.test=http://localhost:5001 --disable-default-registry-endpoint";
    let up = flags.split_whitespace().fold(Up::containers(), Up::arg);
    let mut cluster = up.env("CORACLE_IMAGE_CACHE", &cache).start();
    start_pod(&cluster, "seed", "");
    push(&cluster, &address(&cluster), "1");
    create_pod(&cluster, "app", "registry.test/app:1", "");
    await_pod(&cluster, "app");
    let entries = || fs::read_dir(&cache).expect("created").count();
    assert_eq!(entries(), 4, "a tag, a manifest, a configuration and a layer");
    run(coracle().args(["image", "prune", "--cache"]).env("CORACLE_IMAGE_CACHE", &cache), "").ok();
    assert_eq!(entries(), 0);

    let port = ingress_port(&cluster);
    let request = format!("curl http://app.localhost:{port}/");
    eventually("the Ingress's answer", || sh(&cluster, "seed", &request).code == Some(0));
    cluster.stop();
    cluster.restart();
    assert_eq!(ingress_port(&cluster), port);
}

fn ingress_port(cluster: &Cluster) -> u64 {
    let text = fs::read(cluster.data_dir.join("runtime/ingress-ports.json")).expect("recorded");
    let kept: serde_json::Value = serde_json::from_slice(&text).expect("JSON");
    kept["bound"]["80"].as_u64().expect("a port")
}

/// Relays a free port to a registry, but for the first request for a blob, which is reported and gets no answer.
fn stall_once(registry: String) -> (u16, mpsc::Receiver<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let (port, (stalled, report)) = (listener.local_addr().expect("bound").port(), mpsc::channel());
    let stalled = Arc::new(Mutex::new(Some(stalled)));
    let relay = move |mut client: TcpStream| -> std::io::Result<()> {
        let (mut server, mut request) = (TcpStream::connect(&registry)?, [0; 4096]);
        let (mut from, mut to) = (server.try_clone()?, client.try_clone()?);
        std::thread::spawn(move || {
            let _ = std::io::copy(&mut from, &mut to);
            to.shutdown(Shutdown::Both)
        });
        while let length @ 1.. = client.read(&mut request)? {
            let is_blob = request[..length].starts_with(b"GET /v2/app/blobs/");
            match stalled.lock().expect("no panic").take_if(|_| is_blob) {
                Some(stalled) => stalled.send(()).expect("the test waits"),
                None => server.write_all(&request[..length])?,
            }
        }
        Ok(())
    };
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let relay = relay.clone();
            std::thread::spawn(move || relay(client));
        }
    });
    (port, report)
}

#[test]
fn a_paused_node_keeps_no_other_from_the_image_that_it_pulls() {
    let _files = prepare_machine();
    let up = Up::containers().arg("--isolated").arg("--nodes=2").arg("--node-prefix=t");
    let cluster = up.arg("--registry").start();
    start_pod(&cluster, "seed", r#""nodeName": "t-control-plane""#);
    push(&cluster, &address(&cluster), "1");
    let (port, stalled) = stall_once(address(&cluster));
    let image = format!("localhost:{port}/app:1");
    let node = |verb| {
        run(coracle().args(["node", verb, "2", "--data-dir"]).arg(&cluster.data_dir), "").ok()
    };

    create_pod(&cluster, "first", &image, r#""nodeName": "t-worker""#);
    until("the worker's download", || stalled.try_recv());
    node("pause");
    create_pod(&cluster, "second", &image, r#""nodeName": "t-control-plane""#);
    await_pod(&cluster, "second");
    node("resume");
    await_pod(&cluster, "first");
}
