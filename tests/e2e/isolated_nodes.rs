//! Isolated nodes, with and without root. Each test has a network of its own.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tests::{Answer, Cluster, Up, as_nobody, coracle, eventually, get, run, until};

use super::quorum::damage_log;
use super::rootless::{Installed, prepare_host};
use super::streams::sh;

const NODES: [&str; 3] = ["coracle-control-plane", "coracle-worker", "coracle-worker2"];

fn isolated(up: Up, flags: &[&str]) -> Up {
    flags.iter().fold(up.arg("--isolated"), |up, flag| up.arg(*flag))
}

fn command(mut program: Command, cluster: &Cluster, words: &[&str]) -> Answer {
    let (first, rest) = words.split_first().expect("a command");
    run(program.arg(first).arg("--data-dir").arg(&cluster.data_dir).args(rest), "")
}

fn node(cluster: &Cluster, words: &[&str]) -> Answer {
    command(coracle(), cluster, &[&["node"], words].concat())
}

fn create(cluster: &Cluster, object: &Value) {
    cluster.kubectl_with(&["create", "-f", "-"], &object.to_string()).ok();
}

/// A pod with this name on a node. It has the label `app=NAME`, and `more` in its spec.
fn start_pod(cluster: &Cluster, name: &str, node: &str, more: &Value) {
    let volumes = more["volumes"].as_array().into_iter().flatten();
    let mounts = volumes.map(|one| json!({"name": one["name"], "mountPath": format!("/{}", one["name"].as_str().expect("a name"))}));
    let mut spec = more.clone();
    spec["containers"] = json!([{"name": "main", "image": "coracle/hello:1", "volumeMounts": Vec::from_iter(mounts)}]);
    spec["nodeSelector"] = json!({"kubernetes.io/hostname": node});
    let metadata = json!({"name": name, "labels": {"app": name}});
    create(
        cluster,
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}),
    );
    cluster
        .kubectl(&["wait", "--for=condition=Ready", &format!("pod/{name}"), "--timeout=100s"])
        .ok();
}

fn expose(cluster: &Cluster, name: &str) {
    cluster
        .kubectl(&["create", "service", "nodeport", name, "--tcp=80:8080", "--node-port=30080"])
        .ok();
}

fn answers(cluster: &Cluster, client: &str, address: &str, text: &str) -> bool {
    sh(cluster, client, &format!("wget -T 2 -qO- {address}")).stdout.contains(text)
}

/// The first process of each node.
fn inits(cluster: &Cluster) -> Vec<i32> {
    let tasks = fs::read_dir(format!("/proc/{}/task", cluster.pid())).expect("it runs").flatten();
    let children =
        String::from_iter(tasks.flat_map(|task| fs::read_to_string(task.path().join("children"))));
    children.split_whitespace().flat_map(str::parse).collect()
}

/// The first process of the node with this name.
fn init_of(cluster: &Cluster, node: &str) -> i32 {
    let is_named = |pid: &i32| {
        fs::read_to_string(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line.contains(node))
    };
    inits(cluster).into_iter().find(is_named).expect("the node runs")
}

/// The processes in the namespaces of the cluster's nodes, now and later.
fn processes(cluster: &Cluster) -> impl Fn() -> usize + use<> {
    let namespace = |pid: &str| fs::read_link(format!("/proc/{pid}/ns/pid")).ok();
    // Open, so that no other namespace gets the same number.
    let held = Vec::from_iter(inits(cluster).into_iter().filter_map(|pid| {
        Some((namespace(&pid.to_string())?, fs::File::open(format!("/proc/{pid}/ns/pid")).ok()?))
    }));
    move || {
        let all = fs::read_dir("/proc").expect("mounted").flatten();
        let is_alive = |entry: &fs::DirEntry| entry.path().join("exe").exists();
        let spaces =
            all.filter(is_alive).filter_map(|entry| namespace(entry.file_name().to_str()?));
        spaces.filter(|space| held.iter().any(|(own, _)| own == space)).count()
    }
}

fn has_cgroups(cluster: &Cluster) -> bool {
    let directory = fs::metadata(&cluster.data_dir).expect("it exists");
    let name = format!("coracle.{:x}.{:x}", directory.dev(), directory.ino());
    ["/sys/fs/cgroup", "/sys/fs/cgroup/pids"]
        .iter()
        .any(|root| Path::new(root).join(&name).exists())
}

/// The interfaces and rules of the test's network.
fn network() -> String {
    run(Command::new("sh").args(["-c", "ip -o link; ip route; nft list ruleset"]), "").ok()
}

/// Checks three nodes, which publish the node port at 8081 and have `mounted` at `/mnt/named`.
fn check_isolation(cluster: &Cluster, program: &dyn Fn() -> Command, mounted: &Path) {
    assert_eq!(cluster.field(&["nodes"], "{.items[*].metadata.name}"), NODES.join(" "));
    let volumes = json!([
        {"name": "own", "hostPath": {"path": "/mnt/coracle-own", "type": "DirectoryOrCreate"}},
        {"name": "named", "hostPath": {"path": "/mnt/named"}},
        {"name": "logs", "hostPath": {"path": "/var/log"}},
    ]);
    // The same port on each node.
    for name in NODES {
        start_pod(cluster, name, name, &json!({"hostNetwork": true, "volumes": volumes}));
        sh(cluster, name, &format!("touch /own/{name} /named/{name}")).ok();
    }
    for name in NODES {
        assert_eq!(sh(cluster, name, "ls /own").ok().trim(), name);
        let logs = sh(cluster, name, "ls /logs/containers").ok();
        let pods = logs.lines().filter(|log| log.contains("_default_"));
        assert_eq!(Vec::from_iter(pods.filter_map(|log| log.split('_').next())), [name]);
        assert!(mounted.join(name).exists());
        let address = cluster.field(&["node", name], "{.status.addresses[0].address}");
        eventually("its server", || answers(cluster, NODES[1], &format!("{address}:8080"), name));
    }
    assert!(!Path::new("/mnt/coracle-own").exists() && get("127.0.0.1:8080").is_err());

    start_pod(cluster, "web", NODES[2], &json!({}));
    start_pod(cluster, "client", NODES[1], &json!({}));
    expose(cluster, "web");
    eventually("DNS and a Service across nodes", || answers(cluster, "client", "web", "web"));
    eventually("the published port", || {
        get("127.0.0.1:8081").is_ok_and(|page| page.body.contains("web"))
    });
    assert!(get("127.0.0.1:30080").is_err());
    // The page of the published port, by way of the machine.
    eventually("the way out", || answers(cluster, "client", "host.coracle.internal:8081", "web"));

    let node = |words: &[&str]| command(program(), cluster, &[&["node"], words].concat());
    assert_eq!(
        node(&["exec", "2", "sh", "-c", "uname -n; ls /mnt/coracle-own"]).ok(),
        format!("{0}\n{0}\n", NODES[1])
    );
    assert_eq!(node(&["exec", "2", "--", "sh", "-c", "exit 7"]).code, Some(7));
    let [sent, fetched] = ["sent", "fetched"].map(|name| mounted.join(name).display().to_string());
    fs::write(&sent, "text").expect("written");
    node(&["cp", &sent, "coracle-worker:/mnt/coracle-own"]).ok();
    assert_eq!(sh(cluster, NODES[1], "cat /own/sent").ok(), "text");
    node(&["cp", "2:/mnt/coracle-own", &fetched]).ok();
    assert_eq!(fs::read_to_string(mounted.join("fetched/sent")).expect("copied"), "text");
}

/// A worker reports the memory of its own cgroup, which is a small part of the machine's.
fn check_own_usage(cluster: &Cluster) {
    let path = format!("/api/v1/nodes/{}/proxy/stats/summary", NODES[1]);
    let summary = cluster.kubectl(&["get", "--raw", &path]).ok();
    let summary: Value = serde_json::from_str(&summary).expect("JSON");
    let own = summary["node"]["memory"]["usageBytes"].as_u64().expect("it is measured");
    let machine = fs::read_to_string("/proc/meminfo").expect("it exists");
    let kib = |name: &str| -> u64 {
        let line = machine.lines().find_map(|line| line.strip_prefix(name)).expect("it is listed");
        line.trim_end_matches("kB").trim().parse().expect("a number")
    };
    assert!(own / 1024 < (kib("MemTotal:") - kib("MemFree:")) / 2, "{own}");
}

fn three_nodes(up: Up, mounted: &Path) -> Up {
    let mount = format!("--mount={}:/mnt/named", mounted.display());
    isolated(up, &["--nodes=3", "--publish=0.0.0.0:8081:30080", &mount])
}

#[test]
fn each_node_is_a_host_and_the_machine_stays_as_it_was() {
    let (up, mounted) = (Up::containers(), tempfile::tempdir().expect("a temporary directory"));
    let before = network();
    let mut cluster = three_nodes(up, mounted.path()).start();
    check_isolation(&cluster, &coracle, mounted.path());
    check_own_usage(&cluster);
    let running = network();
    assert!(
        running.lines().filter(|line| !line.contains("coran-")).eq(before.lines()),
        "{running}"
    );
    // As a pod of another cluster, at an address that no node of this one has.
    run(Command::new("ip").args(["address", "add", "10.244.99.2/32", "dev", "lo"]), "").ok();
    assert!(
        get("10.244.99.2:8081").is_ok() && !answers(&cluster, "client", "10.244.99.2:8081", "web")
    );

    for (fault, cure, state) in [("cut", "heal", "cut off"), ("pause", "resume", "paused")] {
        node(&cluster, &[fault, "3"]).ok();
        assert!(!answers(&cluster, "client", "web", "web"), "{fault}");
        assert!(node(&cluster, &["ls"]).ok().contains(state));
        assert!(
            command(coracle(), &cluster, &["status"])
                .stdout
                .contains(&format!("coracle node {cure}"))
        );
        node(&cluster, &[cure, "3"]).ok();
        eventually("the pod again", || answers(&cluster, "client", "web", "web"));
    }
    node(&cluster, &["exec", "3", "mkdir", "-p", "/usr/libexec/kubernetes"]).ok();
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let bundle = scratch.path().join("bundle.tar.gz").display().to_string();
    command(coracle(), &cluster, &["bundle", &bundle]).ok();
    assert!(
        run(Command::new("tar").args(["-tf", &bundle]), "").ok().contains("coracle-worker2.log")
    );
    let init = init_of(&cluster, NODES[2]);
    kill(Pid::from_raw(init), Signal::SIGKILL).expect("root may");
    eventually("a node that has ended", || {
        command(coracle(), &cluster, &["status"]).stdout.contains("Ended")
    });
    node(&cluster, &["start", "3"]).ok();
    node(&cluster, &["stop", "3"]).ok();
    assert!(node(&cluster, &["exec", "3", "true"]).err().contains("is stopped"));
    assert!(node(&cluster, &["stop", "1"]).err().contains("coracle down"));
    assert_eq!(node(&cluster, &["add", "--label=new=yes"]).ok(), "node coracle-worker3 is ready\n");
    assert_eq!(
        cluster.field(&["nodes", "-l", "new=yes"], "{.items[*].metadata.name}"),
        "coracle-worker3"
    );
    node(&cluster, &["rm", "4"]).ok();
    assert!(!cluster.data_dir.join("nodes/coracle-worker3").exists());
    assert_eq!(node(&cluster, &["add"]).ok(), "node coracle-worker3 is ready\n");

    let left = processes(&cluster);
    node(&cluster, &["pause", "2"]).ok();
    assert!(left() > 0);
    assert!(has_cgroups(&cluster));
    assert_eq!((cluster.stop().code, left()), (Some(0), 0));
    assert_eq!(network(), before);
    assert!(!has_cgroups(&cluster));
    let server = run(coracle().args(["server", "--data-dir"]).arg(&cluster.data_dir), "");
    assert!(server.err().contains("are isolated"));
    cluster.restart();
    eventually("the node's files again", || {
        sh(&cluster, NODES[1], "cat /own/sent").stdout == "text"
    });
    node(&cluster, &["start", "3"]).ok();
    eventually("the pod after a restart", || answers(&cluster, "client", "web", "web"));
}

#[test]
fn nodes_are_isolated_without_root_and_end_with_a_killed_process() {
    prepare_host();
    let (installed, mounted) =
        (Installed::new(), tempfile::tempdir().expect("a temporary directory"));
    tests::give_to_nobody(mounted.path());
    let mut cluster =
        three_nodes(Up::containers().as_nobody(installed.binary()), mounted.path()).start();
    check_isolation(&cluster, &|| as_nobody(installed.binary()), mounted.path());
    let left = processes(&cluster);
    assert!(left() > 0);
    cluster.kill();
    eventually("the end of all processes", || left() == 0);
    cluster.restart();
    eventually("the pods after a kill", || answers(&cluster, "client", "web", "web"));
}

#[test]
fn a_node_outlives_kills_of_its_process_right_after_each_start() {
    let cluster = isolated(Up::containers(), &["--nodes=2"]).start();
    let init = init_of(&cluster, NODES[1]);
    let agent = || {
        let children = fs::read_to_string(format!("/proc/{init}/task/{init}/children"));
        let children = children.expect("the node has not ended");
        let mut pids = children.split_whitespace().flat_map(str::parse::<i32>);
        pids.find(|pid| {
            let line = fs::read(format!("/proc/{pid}/cmdline"));
            line.is_ok_and(|line| line.starts_with(b"coracle\0agent\0"))
        })
    };
    let mut killed = None;
    for _ in 0..3 {
        let pid = until("a new agent", || agent().filter(|pid| Some(*pid) != killed).ok_or("none"));
        kill(Pid::from_raw(pid), Signal::SIGKILL).expect("root may");
        killed = Some(pid);
    }
    start_pod(&cluster, "web", NODES[1], &json!({}));
}

#[test]
fn three_control_planes_go_on_without_any_one() {
    let mut cluster = isolated(Up::containers(), &["--nodes=3", "--control-planes=3"]).start();
    let write = |cluster: &Cluster, name: &str| {
        until("a write", || {
            let object =
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
            let answer = cluster
                .kubectl_with(&["apply", "--request-timeout=10s", "-f", "-"], &object.to_string());
            if answer.succeeded() { Ok(()) } else { Err(answer) }
        });
    };
    for (number, fault, cure) in
        [("1", "cut", "heal"), ("2", "pause", "resume"), ("3", "stop", "start")]
    {
        node(&cluster, &[fault, number]).ok();
        write(&cluster, fault);
        node(&cluster, &[cure, number]).ok();
    }
    assert!(node(&cluster, &["rm", "2"]).err().contains("control plane"));
    cluster.kill();
    cluster.restart();
    cluster.kubectl(&["get", "configmaps", "cut", "pause", "stop"]).ok();

    // The two others must not outvote the restored store.
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let backup = scratch.path().join("backup.tar.gz").display().to_string();
    command(coracle(), &cluster, &["backup", &backup]).ok();
    write(&cluster, "later");
    cluster.stop();
    assert!(command(coracle(), &cluster, &["backup", &backup]).err().contains("must run"));
    command(coracle(), &cluster, &["restore", "--force", &backup]).ok();
    cluster.restart();
    node(&cluster, &["cut", "1"]).ok();
    write(&cluster, "restored");
    assert_eq!(
        cluster.field(&["configmaps"], "{.items[*].metadata.name}"),
        "cut kube-root-ca.crt pause restored stop"
    );
    cluster.stop();
    command(coracle(), &cluster, &["rm", "--force"]).ok();
}

#[test]
fn three_control_planes_share_new_keys_and_outlive_damaged_stores() {
    let mut cluster = isolated(Up::containers(), &["--nodes=3", "--control-planes=3"]).start();
    let first = cluster.data_dir.clone();
    let [second, third] = [2, 3].map(|at| first.join(format!("nodes/{}{at}/data", NODES[0])));
    let ask = |line: &str| run(coracle().args(line.split(' ')).arg("--data-dir").arg(&first), "");
    let keys = |data_dir: &Path| {
        ["pki/ca.crt", "pki/etcd/ca.crt", "pki/sa.pub", "server-token"]
            .map(|name| fs::read_to_string(data_dir.join(name)).expect(name))
    };
    let leaked = keys(&first);
    cluster.kubectl(&["create", "configmap", "kept"]).ok();
    assert!(ask("server rm coracle-control-plane2").err().contains("number is fixed"));
    ask("token rotate").ok();
    cluster.stop();
    for step in ["announce", "switch", "retire"] {
        ask(&format!("certs rotate-ca all --step={step}")).ok();
    }
    damage_log(&first, "/registry/");
    assert!(ask("server recover").err().contains("which is a quorum"));
    cluster.restart();
    assert!(first.join("store/set-aside-1").exists());
    assert!(keys(&first).iter().all(|key| !leaked.contains(key)));
    assert!(keys(&second) == keys(&first) && keys(&third) == keys(&first));
    cluster.stop();

    fs::remove_dir_all(first.join("store")).expect("removed");
    damage_log(&second, "/registry/");
    assert!(ask("server recover").ok().contains("state of coracle-control-plane3"));
    cluster.restart();
    cluster.kubectl(&["get", "configmap", "kept"]).ok();
    eventually("three members", || ask("server ls").stdout.matches("voter").count() == 2);
}

#[test]
fn a_worker_without_a_valid_certificate_is_invited_again() {
    let mut cluster = isolated(Up::containers(), &["--nodes=2"]).start();
    let by_clients = cluster.kubectl(&["get", "--raw", "/apis/history.coracle.io/v1/changes"]).ok();
    assert!(by_clients.contains(r#""items":[]"#), "{by_clients}");
    cluster.stop();
    let root = cluster.data_dir.join("nodes").join(NODES[1]).join("root");
    let certificate = root.join("var/lib/kubelet/pki/kubelet-client-current.pem");
    fs::remove_file(&certificate).expect("removed");
    cluster.restart();
    assert!(certificate.exists());
}

#[test]
fn a_backup_brings_back_a_workers_volume_in_another_directory() {
    let up = isolated(Up::containers(), &["--nodes=2"]);
    let mut cluster = up.start();
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
    });
    create(&cluster, &claim);
    let volumes = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    start_pod(&cluster, "db", NODES[1], &json!({"volumes": volumes}));
    sh(&cluster, "db", "touch /data/kept").ok();
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let [backup, restored] = ["backup.tar.gz", "restored"].map(|name| scratch.path().join(name));
    command(coracle(), &cluster, &["backup", "--volumes", backup.to_str().expect("UTF-8")]).ok();
    cluster.stop();
    run(coracle().arg("restore").arg(&backup).arg("--data-dir").arg(&restored), "").ok();
    // The directory knows that its nodes are isolated.
    let mut restored = Up::containers().start_in(&restored);
    eventually("the volume again", || sh(&restored, "db", "test -f /data/kept").succeeded());
    restored.stop();

    // The worker of another cluster has keys that do not fit.
    let mut other = up.start();
    other.stop();
    command(coracle(), &other, &["restore", "--force", backup.to_str().expect("UTF-8")]).ok();
    other.restart();
    eventually("the volume in its place", || sh(&other, "db", "test -f /data/kept").succeeded());
}

#[test]
fn a_chained_cni_plugin_outlasts_a_restart_and_port_53_is_free() {
    let tuning = tests::require_cni_plugins().join("tuning").display().to_string();
    let mut cluster = isolated(Up::containers(), &[]).start();
    node(&cluster, &["cp", &tuning, &format!("{}:/opt/cni/bin", NODES[0])]).ok();
    let file = "/etc/cni/net.d/99-coracle.conflist";
    let mac = "02:00:00:00:00:07";
    let mut list = node(&cluster, &["exec", "1", "cat", file]).json();
    list["plugins"].as_array_mut().expect("a list").push(json!({"type": "tuning", "mac": mac}));
    node(&cluster, &["exec", "1", "sh", "-c", &format!("echo '{list}' >{file}")]).ok();
    cluster.stop();
    cluster.restart();
    start_pod(&cluster, "web", NODES[0], &json!({}));
    assert_eq!(sh(&cluster, "web", "cat /sys/class/net/eth0/address").ok().trim(), mac);
    expose(&cluster, "web");
    eventually("DNS and a Service", || answers(&cluster, "web", "web.default", "web"));
    let sockets = node(&cluster, &["exec", "1", "ss", "-Hltun"]).ok();
    assert!(sockets.contains(":10053 ") && !sockets.contains(":53 "), "{sockets}");
    cluster.kubectl(&["delete", "pod", "web"]).ok();
    eventually("the end of the lease", || {
        node(&cluster, &["exec", "1", "ls", "/run/coracle/cni"]).ok().is_empty()
    });
}

#[test]
fn a_cni_plugin_of_the_users_own_connects_the_nodes() {
    let plugins = tests::require_cni_plugins();
    let cluster = isolated(Up::containers(), &["--nodes=2", "--cni-conf-dir"]).start();
    let ranges = [0, 1].map(|at| cluster.field(&["node", NODES[at]], "{.spec.podCIDR}"));
    for (own, other) in [(0, 1), (1, 0)] {
        for name in ["ptp", "host-local"] {
            let program = plugins.join(name).display().to_string();
            node(&cluster, &["cp", &program, &format!("{}:/opt/cni/bin", NODES[own])]).ok();
        }
        let ipam =
            json!({"type": "host-local", "subnet": ranges[own], "routes": [{"dst": "0.0.0.0/0"}]});
        let list = json!({"cniVersion": "1.0.0", "name": "own", "plugins": [{"type": "ptp", "ipam": ipam}]});
        let address = cluster.field(&["node", NODES[other]], "{.status.addresses[0].address}");
        let script = format!(
            "echo '{list}' >/etc/cni/net.d/own.conflist; ip route add {} via {address}",
            ranges[other]
        );
        node(&cluster, &["exec", NODES[own], "sh", "-ec", &script]).ok();
    }
    start_pod(&cluster, "web", NODES[0], &json!({}));
    start_pod(&cluster, "client", NODES[1], &json!({}));
    expose(&cluster, "web");
    eventually("DNS and a Service across nodes", || answers(&cluster, "client", "web", "web"));
    node(&cluster, &["exec", "2", "test", "-d", "/var/lib/cni/networks/own"]).ok();
}

#[test]
fn a_service_stops_the_pods_of_its_workers_with_their_hooks() {
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let socket = scratch.path().join("notify");
    let _manager = std::os::unix::net::UnixDatagram::bind(&socket).expect("bound");
    let mount = format!("--mount={}:/mnt/out", scratch.path().display());
    let mut cluster = isolated(Up::containers(), &["--nodes=2", &mount])
        .env("NOTIFY_SOCKET", socket)
        .env("CORACLE_GRACE_PERIOD", "60")
        .start();
    let container = json!({
        "name": "main", "image": "coracle/hello:1", "volumeMounts": [{"name": "out", "mountPath": "/out"}],
        "lifecycle": {"preStop": {"exec": {"command": ["touch", "/out/hook"]}}},
    });
    let volumes = json!([{"name": "out", "hostPath": {"path": "/mnt/out"}}]);
    let spec = json!({"nodeName": NODES[1], "containers": [container], "volumes": volumes});
    create(
        &cluster,
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "db"}, "spec": spec}),
    );
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod/db", "--timeout=100s"]).ok();
    cluster.stop();
    assert!(scratch.path().join("hook").exists());
}

#[test]
fn a_mount_may_cover_the_place_of_the_nodes_program() {
    let tools = tempfile::tempdir().expect("a temporary directory");
    fs::write(tools.path().join("tool"), "").expect("written");
    let mount = format!("--mount={}:/usr/local/bin", tools.path().display());
    let cluster = isolated(Up::containers(), &[&mount]).start();
    cluster.kubectl(&["run", "web", "--image=coracle/hello:1"]).ok();
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod/web", "--timeout=100s"]).ok();
    assert_eq!(node(&cluster, &["exec", "1", "ls", "/usr/local/bin"]).ok().trim(), "tool");
}

#[test]
fn a_node_that_cannot_start_fails_the_start_with_its_own_error() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("policy.yaml");
    fs::write(&file, "kind: Nonsense").expect("written");
    let flag = format!("--scheduler-config={}", file.display());
    let refusal =
        run(&mut isolated(Up::containers(), &[&flag]).command(&directory.path().join("data")), "")
            .err();
    let last = refusal.rsplit("error: ").next().expect("an error");
    assert!(last.contains("coracle-control-plane") && last.contains("policy.yaml"), "{refusal}");
    assert!(run(coracle().arg("node-init"), "").err().contains("only `coracle up`"));
}

/// `port` is the one that the cluster's user gets for 80.
fn check_standby_ingress(up: Up, program: Command, port: u16) {
    let cluster = up.arg("--isolated-if-new").start();
    start_pod(&cluster, "web", NODES[0], &json!({}));
    expose(&cluster, "web");
    cluster.kubectl(&["create", "ingress", "web", "--rule=/*=web:80"]).ok();
    let addresses = || cluster.field(&["ingress", "web"], "{.status.loadBalancer.ingress[*].ip}");
    eventually("an address", || !addresses().is_empty());
    let all = addresses();
    let (of_machine, of_pods) = all.split_once(' ').unwrap_or((&all, &all));
    eventually("the page", || {
        get(&format!("{of_machine}:{port}")).is_ok_and(|page| page.body.contains("web"))
    });
    assert!(answers(&cluster, "web", of_pods, "web"));
    command(program, &cluster, &["explain", &format!("http://{of_machine}:{port}/")]).ok();
    let local_name = format!("app.localhost:{port}");
    eventually("the page by a local name", || answers(&cluster, "web", &local_name, "web"));

    let class = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "IngressClass",
        "metadata": {"name": "other"}, "spec": {"controller": "example.com/other"},
    });
    create(&cluster, &class);
    eventually("the standby's retreat", || addresses().is_empty());
    eventually("a free port", || std::net::TcpListener::bind(("0.0.0.0", port)).is_ok());
}

#[test]
fn kinds_ingresses_are_served_until_another_controller_comes() {
    check_standby_ingress(Up::containers(), coracle(), 80);
}

#[test]
fn kinds_ingresses_are_reached_without_root() {
    prepare_host();
    let installed = Installed::new();
    check_standby_ingress(
        Up::containers().as_nobody(installed.binary()),
        as_nobody(installed.binary()),
        8080,
    );
}

#[test]
fn a_policy_admits_the_proxy_of_another_node_but_not_its_node_ports() {
    let cluster = Up::containers().arg("--isolated-if-new").arg("--nodes=2").start();
    start_pod(&cluster, "client", NODES[0], &json!({}));
    start_pod(&cluster, "web", NODES[1], &json!({}));
    expose(&cluster, "web");
    cluster.kubectl(&["create", "ingress", "web", "--rule=/*=web:80"]).ok();
    let node_port = format!("{}:30080", cluster.field(&["pod", "client"], "{.status.hostIP}"));
    eventually("the node port", || answers(&cluster, "client", &node_port, "web"));

    let peer = json!({"namespaceSelector": {"matchLabels": {"name": "ingress-nginx"}}});
    let policy = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "web"},
        "spec": {"podSelector": {"matchLabels": {"app": "web"}}, "ingress": [{"from": [peer]}]},
    });
    create(&cluster, &policy);
    eventually("a closed node port", || !answers(&cluster, "client", &node_port, "web"));
    eventually("the Ingress", || answers(&cluster, "client", "app.localhost", "web"));
    let history = command(coracle(), &cluster, &["history"]).stdout;
    assert!(history.contains("Ingress") && !history.contains("coracle-standby"), "{history}");
    assert!(!answers(&cluster, "client", &node_port, "web"));
}

#[test]
fn the_ingress_has_the_machines_clients_itself_until_its_node_is_cut_off() {
    use std::io::{BufRead, BufReader, Write};

    let cluster = isolated(Up::containers(), &["--ingress", "--ingress-http-port=8080"]).start();
    eventually("the Ingress", || get("127.0.0.1:8080").is_ok());
    let connect = || {
        let stream = std::net::TcpStream::connect("127.0.0.1:8080").expect("a connection");
        stream.set_read_timeout(Some(std::time::Duration::from_secs(30))).expect("a timeout");
        BufReader::new(stream)
    };
    let is_answered = |client: &mut BufReader<std::net::TcpStream>| {
        client.get_mut().write_all(b"HEAD / HTTP/1.1\r\nHost: web\r\n\r\n").is_ok()
            && client.lines().map_while(Result::ok).any(|line| line.is_empty())
    };
    let mut client = connect();
    assert!(is_answered(&mut client));

    let lock = fs::read_to_string(cluster.data_dir.join("lock")).expect("the lock");
    let machine = Pid::from_raw(lock.trim().parse().expect("a pid"));
    kill(machine, Signal::SIGSTOP).expect("it runs");
    let is_answered_alone = is_answered(&mut client);
    kill(machine, Signal::SIGCONT).expect("it runs");
    assert!(is_answered_alone);

    node(&cluster, &["cut", "1"]).ok();
    eventually("the end of the connection", || !is_answered(&mut client));
    assert!(get("127.0.0.1:8080").is_err());
    node(&cluster, &["heal", "1"]).ok();
    eventually("a new connection", || is_answered(&mut connect()));
}
