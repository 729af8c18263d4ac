//! DNS, Ingresses and load balancers under steady load, while the processes of their nodes end and start again.
//! Needs root.

use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpStream, UdpSocket};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;
use tempfile::TempDir;
use tests::{
    HOST_ADDRESS, Namespace, Process, container_processes, eventually, get, install, ip,
    isolate_network, kubectl, run, until,
};

use crate::rootless::{Installed, prepare_host};

const BALANCER: &str = "198.51.100.240";
const SERVICE: [u8; 4] = [10, 96, 0, 80];
/// Only a lost packet reaches it.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);
const PACE: Duration = Duration::from_millis(10);

/// A client that asks again and again, never repeats an attempt, and ends with the value.
struct Load {
    name: &'static str,
    /// The number of answers, or the first failure.
    tally: Arc<Mutex<Result<usize, String>>>,
}

impl Load {
    /// Begins with the first answer, in the network of the caller.
    fn start(name: &'static str, mut ask: impl FnMut() -> io::Result<()> + Send + 'static) -> Self {
        until(name, &mut ask);
        let tally = Arc::new(Mutex::new(Ok(0)));
        let weak: Weak<Mutex<Result<usize, String>>> = Arc::downgrade(&tally);
        std::thread::spawn(move || {
            while let (answer, Some(tally)) = (ask(), weak.upgrade()) {
                let mut tally = tally.lock().expect("no holder panics");
                *tally = tally.clone().and_then(|count| {
                    answer.map(|()| count + 1).map_err(|error| format!("after {count}: {error}"))
                });
                drop(tally);
                std::thread::sleep(PACE);
            }
        });
        Self { name, tally }
    }
}

/// Waits for further answers to each client, and fails if any has ever failed.
fn undisturbed(step: &str, loads: &[Load]) {
    let count = |load: &Load| {
        let tally = load.tally.lock().expect("no holder panics").clone();
        tally.unwrap_or_else(|error| panic!("{step}: {} {error}", load.name))
    };
    for (load, before) in loads.iter().zip(Vec::from_iter(loads.iter().map(count))) {
        eventually(load.name, || count(load) > before + 20);
    }
}

fn require(holds: bool, what: impl std::fmt::Debug) -> io::Result<()> {
    holds.then_some(()).ok_or_else(|| io::Error::other(format!("{what:?}")))
}

fn look_up() -> io::Result<()> {
    let query =
        b"ab\x01\0\0\x01\0\0\0\0\0\0\x03web\x07default\x03svc\x07cluster\x05local\0\0\x01\0\x01";
    let (socket, mut answer) = (UdpSocket::bind("0.0.0.0:0")?, [0; 512]);
    socket.connect("10.96.0.10:53")?;
    socket.set_read_timeout(Some(ANSWER_TIMEOUT))?;
    socket.send(query)?;
    let length = socket.recv(&mut answer)?;
    require(answer[..length].ends_with(&SERVICE), &answer[..length])
}

fn fetch(address: String) -> impl FnMut() -> io::Result<()> + Send {
    move || get(&address).and_then(|answer| require(answer.body.contains("hello from"), answer))
}

/// Keeps its connection until a response announces the end.
fn fetch_on_one_connection(address: String) -> impl FnMut() -> io::Result<()> + Send {
    let mut kept = None;
    move || {
        let open = || TcpStream::connect(&address).map(BufReader::new);
        let mut stream = kept.take().map_or_else(open, Ok)?;
        stream.get_mut().set_read_timeout(Some(ANSWER_TIMEOUT))?;
        stream.get_mut().write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")?;
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            require(stream.read_line(&mut head)? > 0, "closed")?;
        }
        let lowercase = head.to_ascii_lowercase();
        let length =
            lowercase.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        stream.read_exact(&mut vec![0; length.unwrap_or(0)])?;
        kept = (!lowercase.contains("connection: close")).then_some(stream);
        require(head.starts_with("HTTP/1.1 200"), head)
    }
}

/// Pids of the data planes of a data directory.
fn planes(data_dir: &Path) -> Vec<i32> {
    let line = format!("coracle\0data-plane\0{}/runtime\0", data_dir.display());
    let entries = fs::read_dir("/proc").expect("readable").flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    pids.filter(|pid| {
        fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|own| own == line.as_bytes())
    })
    .collect()
}

/// Waits until a single data plane runs that is not `former`.
fn successor(data_dir: &Path, former: i32) -> i32 {
    until("one new data plane", || match planes(data_dir)[..] {
        [only] if only != former => Ok(only),
        ref all => Err(all.to_vec()),
    })
}

/// Starts a pod whose readiness depends on probes, and returns the id of its container.
fn pod(kubectl: &dyn Fn(&str) -> String, name: &str, node: Option<&str>) -> String {
    let probe =
        json!({"httpGet": {"path": "/", "port": 8080}, "periodSeconds": 1, "timeoutSeconds": 20});
    let container = json!({"name": name, "image": "coracle/hello:1", "readinessProbe": probe, "startupProbe": probe});
    let spec = json!({"spec": {"nodeName": node, "containers": [container]}});
    kubectl(&format!("run {name} --image=coracle/hello:1 --overrides={spec}"));
    kubectl(&format!("wait pod {name} --for=condition=Ready --timeout=80s"));
    kubectl(&format!("get pod {name} -ojsonpath={{.status.containerStatuses[0].containerID}}"))
}

/// A server on the test's host and an agent beside it, with containers.
struct Hosts {
    directory: TempDir,
    second: Namespace,
    binary: PathBuf,
}

impl Hosts {
    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(&self.binary);
        command.env_remove("SUDO_UID").env("CORACLE_POD_LOGS_DIR", "none");
        command.current_dir(&self.directory).args(line.split(' '));
        command
    }

    fn start(&self, line: &str) -> Process {
        let process = Process::start(self.command(line));
        process.take(1);
        process
    }

    fn server(&self) -> Process {
        self.start(&format!(
            "server --data-dir=server --node-name=server --ingress --load-balancer-pool={BALANCER}"
        ))
    }

    fn agent(&self) -> Process {
        let join = format!("--server=https://{HOST_ADDRESS}:6443 --token-file=server/agent-token");
        self.second
            .enter(|| self.start(&format!("agent --data-dir=agent --node-name=agent {join}")))
    }

    fn kubectl(&self, line: &str) -> String {
        let (kubeconfig, words) =
            (self.path("server/admin.kubeconfig"), Vec::from_iter(line.split(' ')));
        run(&mut kubectl(&kubeconfig, self.directory.path(), &words), "").ok()
    }

    /// The seconds for which each host still has the load balancer's address.
    fn lifetimes(&self) -> [Option<u32>; 2] {
        let read = || {
            let shown = ip(&format!("address show to {BALANCER}"));
            shown.split_once("valid_lft ")?.1.split_once("sec")?.0.parse().ok()
        };
        [read(), self.second.enter(read)]
    }

    fn await_renewal(&self) {
        let mut before = self.lifetimes();
        eventually("a renewal of the address", || {
            std::mem::replace(&mut before, self.lifetimes()) < before
        });
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        // The start of any other cluster locks a record for a moment.
        let clean = |name: &str| {
            let line = format!("clean --data-dir={name}");
            (0..10).any(|_| run(&mut self.command(&line), "").succeeded())
                && planes(&self.path(name)).is_empty()
        };
        let has_agent = self.path("agent").exists();
        let are_clean = clean("server") & (!has_agent || self.second.enter(|| clean("agent")));
        assert!(are_clean || std::thread::panicking());
    }
}

#[test]
fn an_address_has_one_holder_after_a_partition_of_stopped_nodes() {
    isolate_network();
    let directory = tempfile::tempdir().expect("a directory");
    let (binary, second) = (install(directory.path()), Namespace::host(2));
    let hosts = Hosts { directory, second, binary };
    let mut nodes = [hosts.server(), hosts.agent()];
    hosts.kubectl("create service loadbalancer web --tcp=8080");
    eventually("both nodes to stand for the address", || {
        let links = hosts.kubectl("get nodes -ojsonpath={.items[*].metadata.annotations}");
        links.matches("load-balancer-links").count() == 2
    });
    let holders = || hosts.lifetimes().map(|lifetime| lifetime.is_some());
    hosts.await_renewal();
    eventually("one holder", || holders()[0] != holders()[1]);
    for node in &mut nodes {
        node.end(Signal::SIGTERM);
    }

    ip("link set host2 down");
    eventually("a holder on each side of the partition", || holders() == [true; 2]);
    ip("link set host2 up");
    eventually("one holder again", || holders()[0] != holders()[1]);
    hosts.await_renewal();
    assert_ne!(holders(), [true; 2]);

    let status = run(&mut hosts.command("status --data-dir=server"), "");
    assert!(status.stdout.contains("its data plane still runs"), "{status:?}");
    let refusal = run(&mut hosts.command("server --data-dir=other --ingress"), "").err();
    assert!(
        refusal.contains(&format!("clean --data-dir {}`", hosts.path("server").display())),
        "{refusal}"
    );
}

#[test]
fn the_error_of_an_ingress_ends_with_the_proxy() {
    isolate_network();
    let directory = tempfile::tempdir().expect("a directory");
    let binary = install(directory.path());
    let hosts = Hosts { directory, second: Namespace::host(2), binary };
    let mut server = hosts.server();
    let restriction = "nginx.ingress.kubernetes.io/whitelist-source-range=bad";
    hosts.kubectl(&format!("create ingress web --rule=a.test/=web:80 --annotation={restriction}"));
    let has_error = || hosts.kubectl("get ingress web -ojsonpath={.status}").contains("error");
    eventually("the error", has_error);
    server.end(Signal::SIGTERM);
    let _server = hosts.start("server --data-dir=server --node-name=server --ingress=false");
    eventually("the end of the error", || !has_error());
    eventually("the new reason", || hosts.kubectl("get events").contains("Ingress is off"));
}

#[test]
fn no_lookup_or_request_fails_while_servers_and_agents_restart() {
    isolate_network();
    let directory = tempfile::tempdir().expect("a directory");
    let (binary, second, outside) =
        (install(directory.path()), Namespace::host(2), Namespace::host(3));
    let mut hosts = Hosts { directory, second, binary };
    let (mut server, mut agent) = (hosts.server(), hosts.agent());
    let (server_dir, agent_dir) = (hosts.path("server"), hosts.path("agent"));
    let [on_server, on_agent] = [("a", "server"), ("b", "agent")]
        .map(|(name, node)| pod(&|line| hosts.kubectl(line), name, Some(node)))
        .map(|id| Namespace::of_process(container_processes(&id)[0]));
    hosts
        .kubectl("expose pod a --name=web --port=8080 --cluster-ip=10.96.0.80 --type=LoadBalancer");
    hosts.kubectl("create ingress web --rule=/*=web:8080");
    eventually("both nodes to stand for the address and to serve DNS", || {
        let links = hosts.kubectl("get nodes -ojsonpath={.items[*].metadata.annotations}");
        let dns = hosts.kubectl("-nkube-system get pods -l k8s-app=kube-dns");
        links.matches("load-balancer-links").count() == 2 && dns.matches("1/1").count() == 2
    });
    hosts.await_renewal();
    eventually("one holder", || hosts.lifetimes().iter().flatten().count() == 1);
    let ingress = format!("{HOST_ADDRESS}:80");
    let mut loads = vec![
        on_agent.enter(|| Load::start("a lookup on the agent", look_up)),
        on_server.enter(|| Load::start("a lookup on the server", look_up)),
        outside.enter(|| Load::start("the Ingress", fetch(ingress.clone()))),
        outside
            .enter(|| Load::start("a kept connection", fetch_on_one_connection(ingress.clone()))),
        outside.enter(|| Load::start("the load balancer", fetch(format!("{BALANCER}:8080")))),
    ];
    let holders = hosts.lifetimes().map(|lifetime| lifetime.is_some());
    let mut plane = successor(&server_dir, 0);
    for name in ["node.sock".to_owned(), format!("data-plane-{plane}.sock")] {
        let file = fs::metadata(server_dir.join("runtime").join(name)).expect("a socket");
        assert_eq!(file.permissions().mode() & 0o777, 0o600);
    }

    server.end(Signal::SIGKILL);
    hosts.await_renewal();
    undisturbed("kill -9", &loads);
    server = hosts.server();
    plane = successor(&server_dir, plane);
    undisturbed("the start after kill -9", &loads);

    fs::create_dir(hosts.path("new")).expect("writable");
    hosts.binary = install(&hosts.path("new"));
    // `upgrade` asks so whether the data plane may stay.
    run(&mut hosts.command("data-plane --probe"), "").ok();
    assert!(server.end(Signal::SIGTERM).success());
    undisturbed("a stop", &loads);
    server = hosts.server();
    plane = successor(&server_dir, plane);
    assert_eq!(fs::read_link(format!("/proc/{plane}/exe")).expect("it runs"), hosts.binary);
    undisturbed("an upgrade", &loads);

    for signal in [Signal::SIGKILL, Signal::SIGTERM] {
        let former = successor(&agent_dir, 0);
        agent.end(signal);
        hosts.await_renewal();
        agent = hosts.agent();
        successor(&agent_dir, former);
        undisturbed("the agent's restart", &loads);
    }
    assert_eq!(hosts.lifetimes().map(|lifetime| lifetime.is_some()), holders);

    // Only the agent's pod needs nothing of the server's data plane.
    loads.truncate(1);
    kill(Pid::from_raw(plane), Signal::SIGKILL).expect("it runs");
    server.wait_for_log("the data plane has ended");
    on_server.enter(|| until("DNS again", look_up));
    outside.enter(|| until("the Ingress again", fetch(ingress.clone())));
    server.end(Signal::SIGTERM);
    ip("link set host2 down");
    undisturbed("the loss of the server's host", &loads);

    // Without its directory nobody could end it.
    let runtime = server_dir.join("runtime");
    fs::rename(&runtime, hosts.path("moved")).expect("writable");
    eventually("the end of the orphan", || planes(&server_dir).is_empty());
    fs::rename(hosts.path("moved"), &runtime).expect("writable");
}

#[test]
fn without_root_it_outlives_a_kill_and_knows_pods_from_their_host() {
    prepare_host();
    let installed = Installed::new();
    let mut cluster = installed.up().arg("--ingress").start();
    // No pod keeps the namespaces yet.
    let first = successor(&cluster.data_dir, 0);
    cluster.kill();
    cluster.restart();
    let plane = successor(&cluster.data_dir, first);
    pod(&|line| crate::services::kubectl(&cluster, line), "a", None);
    let shim = tests::shims(&cluster.data_dir)[0];
    let children =
        fs::read_to_string(format!("/proc/{shim}/task/{shim}/children")).expect("it runs");
    let in_pod = Namespace::of_process(children.split(' ').next().expect("a pause process"));
    crate::services::kubectl(
        &cluster,
        "expose pod a --name=web --port=8080 --cluster-ip=10.96.0.80",
    );
    crate::services::kubectl(&cluster, "create ingress web --rule=/*=web:8080");
    let ingress = "192.0.2.1:8080";
    in_pod.enter(|| until("the Ingress from a pod", fetch(ingress.to_owned())));
    let spec = json!({"podSelector": {}, "policyTypes": ["Ingress"]});
    let policy = json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "p"}, "spec": spec});
    cluster.kubectl_with(&["apply", "-f", "-"], &policy.to_string()).ok();
    in_pod
        .enter(|| eventually("a refusal", || get(ingress).is_ok_and(|answer| answer.code == 403)));
    let loads = [
        in_pod.enter(|| Load::start("a lookup", look_up)),
        Load::start("the Ingress", fetch(ingress.to_owned())),
    ];

    // Its way out ends with the process, so it may get no answer at all.
    let refused = move || get(ingress).map_or(Ok(()), |answer| require(answer.code == 403, answer));
    let denied = in_pod.enter(|| Load::start("a denied pod", refused));

    cluster.kill();
    undisturbed("kill -9", &loads);
    cluster.restart();
    successor(&cluster.data_dir, plane);
    undisturbed("the next start", &loads);
    assert_eq!(denied.tally.lock().expect("no holder panics").clone().err(), None);
    cluster.stop();
    assert_eq!(planes(&cluster.data_dir), [0; 0]);
}
