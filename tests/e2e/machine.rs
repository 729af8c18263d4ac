//! The ways from pods and nodes to their machine. Each test has a network and resolver files of its own.

use std::fs;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;

use nix::sched::CloneFlags;
use tests::{Cluster, HOST_ADDRESS, Namespace, Up, get, ip, isolate_network, run, unshare, until};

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

fn start_pod(cluster: &Cluster, name: &str, spec: &str) {
    let overrides = format!(r#"--overrides={{"spec": {{{spec}}}}}"#);
    cluster.kubectl(&["run", name, "--image=coracle/hello:1", &overrides, "--", "pause"]).ok();
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod", name, "--timeout=80s"]).ok();
}

fn fetch(cluster: &Cluster, pod: &str, url: &str) -> Result<String, String> {
    let answer = sh(cluster, pod, &format!("curl -f {url}"));
    if answer.code == Some(0) { Ok(answer.ok()) } else { Err(answer.err()) }
}

fn registry_port(cluster: &Cluster) -> String {
    cluster.addresses()["registry"].as_str().expect("run.json names it").replace("localhost:", "")
}

/// Starts the pods `app` and `host`, of which the second has its node's network.
fn pods_reach_the_machine_and_its_registry(up: Up) -> Cluster {
    let cluster = up.arg("--registry").start();
    let (open, private) = (serve("0.0.0.0", "database"), serve("127.0.0.1", "private"));
    start_pod(&cluster, "app", "");
    start_pod(&cluster, "host", r#""hostNetwork": true"#);
    let registry = format!("http://{NAME}:{}/v2/", registry_port(&cluster));
    for pod in ["app", "host"] {
        assert_eq!(until("the registry", || fetch(&cluster, pod, &registry)), "{}");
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
    let cluster = pods_reach_the_machine_and_its_registry(Up::containers());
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
