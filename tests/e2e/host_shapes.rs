//! Hosts as people have them, as far as namespaces can imitate them: cgroup v2 alone, a strict umask, a
//! `noexec` disk, subordinate ids, the routes of a VPN. Real systems are in `tests/trials/hosts`.

use std::fs;
use std::path::Path;
use std::process::Command;

use nix::sys::signal::{Signal, kill};
use nix::sys::stat::{Mode, umask};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tests::{
    Cluster, Content, Process, Shell, Up, as_nobody, built, give_to_nobody, hello_program, ip,
    isolate_network, isolate_run, run, search_path, until, write_layers,
};

use super::rootless::Installed;
use super::streams::sh;

fn shell(script: &str, argument: &Path) {
    run(Command::new("sh").args(["-euc", script, "sh"]).arg(argument), "").ok();
}

/// Starts the pod `name` with a volume of each common kind, and with the fields of `spec`.
fn start_pod(cluster: &Cluster, name: &str, image: &str, spec: &Value) {
    let mounts = json!([{"name": "scratch", "mountPath": "/scratch"}, {"name": "settings", "mountPath": "/settings"}]);
    let mut pod = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name},
        "spec": {
            "terminationGracePeriodSeconds": 0,
            "containers": [{"name": "main", "image": image, "volumeMounts": mounts}],
            "volumes": [
                {"name": "scratch", "emptyDir": {}},
                {"name": "settings", "configMap": {"name": "kube-root-ca.crt"}},
            ],
        },
    });
    pod["spec"]
        .as_object_mut()
        .expect("an object")
        .extend(spec.as_object().cloned().unwrap_or_default());
    cluster.kubectl_with(&["create", "-f", "-"], &pod.to_string()).ok();
    let waited = cluster.kubectl(&["wait", "--for=condition=Ready", "pod", name, "--timeout=80s"]);
    assert!(waited.succeeded(), "{}", cluster.kubectl(&["get", "events"]).stdout);
}

fn another_user() -> Value {
    json!({"securityContext": {"runAsUser": 1000, "runAsGroup": 1000, "fsGroup": 2000}})
}

const READS_AND_WRITES: &str = "cat /etc/resolv.conf /etc/hosts /etc/hostname /settings/ca.crt \
    /var/run/secrets/kubernetes.io/serviceaccount/token >/scratch/all && /hello id";

/// Gives `nobody` subordinate ids, in this thread's mount namespace.
fn give_ids(directory: &Path) {
    let script = r#"echo nobody:200000:65536 >"$1/ids"; chmod 644 "$1/ids"
        mount --bind "$1/ids" /etc/subuid; mount --bind "$1/ids" /etc/subgid"#;
    shell(script, directory);
}

#[test]
fn pods_depend_neither_on_the_umask_nor_on_the_flags_of_the_disk() {
    let (installed, directory) = (Installed::new(), tempfile::tempdir().expect("made"));
    // With mounts of its own, the thread has its own umask too.
    isolate_run();
    let disk = directory.path();
    shell(r#"mount -t tmpfs -o noexec,nosuid,nodev,mode=755 disk "$1""#, disk);
    give_to_nobody(disk);
    give_ids(disk);
    umask(Mode::from_bits_truncate(0o077));
    for (up, name) in [(Up::containers(), "root"), (installed.up(), "user")] {
        let cluster = up.start_in(&disk.join(name));
        start_pod(&cluster, "app", "coracle/hello:1", &another_user());
        let ids = sh(&cluster, "app", READS_AND_WRITES).ok();
        assert!(ids.contains("Uid:\t1000") && ids.contains("2000"), "{name}: {ids}");
    }
    shell(r#"umount --lazy "$1""#, disk);
}

#[test]
fn a_layer_deletes_and_replaces_directories_without_root() {
    let installed = Installed::new();
    let cluster = installed.up().start();
    start_pod(&cluster, "seed", "coracle/hello:1", &json!({}));
    let program = hello_program(&cluster.data_dir);
    let file = |path| Content { path, mode: 0o644, bytes: b"" };
    let lower = [
        Content { path: "bin/ls", mode: 0o755, bytes: &program },
        Content { path: "hello", mode: 0o755, bytes: &program },
        file("site/deleted/old"),
        file("site/emptied/old"),
        file("site/replaced/old"),
    ];
    let upper = [
        "site/.wh.deleted",
        "site/emptied/.wh..wh..opq",
        "site/emptied/new",
        "site/.wh.replaced",
        "site/replaced/new",
    ];
    let archive = cluster.data_dir.with_file_name("image.tar");
    let config = json!({"Entrypoint": ["/hello"], "Env": ["PATH=/bin"]});
    write_layers(&archive, "localhost/purged:1", &config, &[&lower, &upper.map(file)])
        .expect("written");
    let mut import = as_nobody(installed.binary());
    run(import.args(["image", "import", "--data-dir"]).arg(&cluster.data_dir).arg(archive), "")
        .ok();
    start_pod(&cluster, "app", "localhost/purged:1", &json!({}));
    for (directory, expected) in
        [("", "emptied\nreplaced\n"), ("emptied", "new\n"), ("replaced", "new\n")]
    {
        let listed = cluster.kubectl(&["exec", "app", "--", "ls", &format!("/site/{directory}")]);
        assert_eq!(listed.ok(), expected, "{directory}");
    }
}

/// The group stands for a terminal's scope: the user may write there, but no systemd answers.
#[test]
fn on_cgroup_v2_alone_a_user_gets_containers_and_the_terminals_group_stays() {
    tests::require_user_namespaces();
    let (installed, home) = (Installed::new(), tempfile::tempdir().expect("made"));
    isolate_network();
    isolate_run();
    give_to_nobody(home.path());
    let group =
        Path::new("/sys/fs/cgroup").join(format!("user@test-{}.service", std::process::id()));
    let script = r#"mount -t tmpfs cover /sys/fs/cgroup; mount -t cgroup2 cgroup2 /sys/fs/cgroup
        mkdir "$1"; chown -R 65534 "$1""#;
    shell(script, &group);
    let script = r#"echo $$ >"$1/cgroup.procs"; shift
        exec env --default-signal=HUP setpriv --reuid 65534 --regid 65534 --clear-groups "$@""#;
    let data_dir = home.path().join("data");
    let (up, mut command) = (installed.up().command(&data_dir), Command::new("sh"));
    command.args(["-euc", script, "sh"]).arg(&group).arg(up.get_program()).args(up.get_args());
    let cluster = Process::start(command);
    let output = std::iter::from_fn(|| cluster.next_line()).take_while(|line| !line.is_empty());
    let output = Vec::from_iter(output).join("\n");
    assert!(output.starts_with("ready in") && !output.contains("simulated"), "{output}");
    for cause in ["note: pods' limits have no effect", "note: containers have no user but root"] {
        assert!(output.contains(cause), "{output}");
    }

    let mut doctor = as_nobody(installed.binary());
    doctor.env_clear().env("PATH", search_path());
    let report = run(doctor.arg("doctor").arg("--data-dir").arg(&data_dir), "").ok();
    assert!(report.contains("a pod can reach another through its Service"), "{report}");
    let read = |file| fs::read_to_string(group.join(file)).expect("readable");
    assert_eq!((read("cgroup.type").trim(), read("cgroup.subtree_control").trim()), ("domain", ""));
    assert!(read("cgroup.stat").contains("nr_descendants 0"));

    let pid = fs::read_to_string(data_dir.join("lock")).expect("a running cluster");
    // As a terminal that is closed.
    for _ in 0..2 {
        kill(Pid::from_raw(pid.trim().parse().expect("a pid")), Signal::SIGHUP).expect("our child");
    }
    while cluster.next_line().is_some() {}
    assert!(!data_dir.join("run.json").exists(), "an orderly end");
    drop(cluster);
    until("an empty group", || fs::remove_dir(&group));
}

#[test]
fn ranges_keep_clear_of_a_vpn() {
    let up = Up::containers();
    ip("route add 0.0.0.0/1 via 198.51.100.254\nroute add 128.0.0.0/1 via 198.51.100.254");
    let ranges = |cluster: &Cluster| {
        let pods = cluster.field(&["nodes"], "{.items[0].spec.podCIDR}");
        format!("{pods} {}", cluster.field(&["service", "kubernetes"], "{.spec.clusterIP}"))
    };
    let mut usual = up.start();
    assert_eq!(ranges(&usual), "10.244.0.0/24 10.96.0.1");
    usual.stop();

    ip("route add 10.0.0.0/8 via 198.51.100.254");
    let mut beside = up.start();
    assert_eq!(ranges(&beside), "172.16.0.0/24 172.30.0.1");
    beside.stop();
    beside.restart();
    assert_eq!(ranges(&beside), "172.16.0.0/24 172.30.0.1");

    // A cluster from before the route keeps its addresses, and says what that costs.
    usual.restart();
    assert_eq!(ranges(&usual), "10.244.0.0/24 10.96.0.1");
    let report = super::doctor::doctor(&usual.data_dir, &["--host-only"]).ok();
    for range in ["10.244.0.0/16", "10.96.0.0/12"] {
        assert!(
            report.contains(&format!("{range} overlaps this host's route to 10.0.0.0/8 on host0")),
            "{report}"
        );
    }
}

#[test]
fn no_range_takes_an_address_that_the_host_needs() {
    let shell = Shell::new();
    let use_name_servers = |addresses: &str| {
        shell.ok(&format!("printf 'nameserver %s\\n' {addresses} >resolv.conf"));
    };
    let link_to =
        |address: &str| shell.ok(&format!("ip route get {address} | grep -o 'dev [a-z]*'"));
    let ranges = || shell.ok("kubectl get node,service -o jsonpath='{..podCIDR} {..clusterIP}'");
    use_name_servers("198.51.100.254");
    shell.ok("mount --bind resolv.conf /etc/resolv.conf; coracle up -d --runtime containers");
    shell.ok(
        "kubectl create service clusterip own-dns --tcp 53 --clusterip 10.100.0.9 -n kube-system",
    );
    assert_eq!(ranges(), "10.244.0.0/24 10.96.0.1");

    // The laptop comes to an office, and its cluster is killed, which leaves the routes.
    use_name_servers("10.100.0.2 10.100.0.9 10.96.0.10");
    let report = shell.run("coracle doctor --host-only").stdout;
    assert!(report.contains("name server 10.100.0.2 lies in"), "{report}");
    shell.ok(
        "kill -KILL $(</var/lib/coracle/lock); flock /var/lib/coracle/lock true; coracle start",
    );
    assert_eq!(link_to("10.100.0.2"), "dev host");
    for address in ["10.96.0.1", "10.96.0.10", "10.100.0.3", "10.100.0.9"] {
        assert_eq!(link_to(address), "dev cora", "{address}");
    }
    use_name_servers("10.100.0.2 10.244.0.2 172.30.255.2");
    shell.ok("coracle down; coracle start");
    assert_eq!(link_to("10.244.0.2"), "dev host");
    shell.ok("coracle rm");

    shell.refuses("coracle up -d --cluster-cidr 10.244.0.0/16", "name server 10.244.0.2");
    shell.ok("coracle up -d --runtime containers");
    assert_eq!(ranges(), "10.245.0.0/24 198.19.0.1");
    shell.ok("coracle up -d --cluster apart --isolated");
    assert_eq!(link_to("172.30.255.2"), "dev host");
}

#[test]
fn a_new_cluster_leaves_the_peer_of_a_connection_alone() {
    let up = Up::containers();
    ip("route add local 10.100.0.7/32 dev lo");
    let listener = std::net::TcpListener::bind((tests::HOST_ADDRESS, 0)).expect("a free port");
    let port = listener.local_addr().expect("bound").port();
    let client = tokio::net::TcpSocket::new_v4().expect("a socket");
    client.bind(([10, 100, 0, 7], 0).into()).expect("a local address");
    let server = format!("{}:{port}", tests::HOST_ADDRESS).parse().expect("an address");
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_io().build().expect("a runtime");
    let _session = runtime.block_on(client.connect(server)).expect("connected");
    let cluster = up.start();
    assert_eq!(cluster.field(&["service", "kubernetes"], "{.spec.clusterIP}"), "172.30.0.1");
}

#[test]
fn pods_start_beside_mounts_whose_names_are_not_utf8() {
    isolate_run();
    let files = tempfile::tempdir().expect("a temporary directory");
    // One is the host's, and the other is what a link leads a `subPath` to.
    let script = r#"cd "$1"; name=$(printf 'B\374ro'); mkdir "$name" "/run/$name"; echo old >"$name/page"
        ln -s "$name" current; mount -t tmpfs "$name" "/run/$name""#;
    shell(script, files.path());
    let cluster = Up::containers().start();
    let mount = json!({"name": "files", "mountPath": "/site", "subPath": "current"});
    let spec = json!({
        "containers": [{"name": "main", "image": "coracle/hello:1", "volumeMounts": [mount]}],
        "volumes": [{"name": "files", "hostPath": {"path": files.path()}}],
    });
    start_pod(&cluster, "archive", "coracle/hello:1", &spec);
    start_pod(&cluster, "bystander", "coracle/hello:1", &json!({}));
    assert_eq!(cluster.kubectl(&["exec", "archive", "--", "cat", "/site/page"]).ok().trim(), "old");
    cluster.kubectl(&["delete", "pod", "archive"]).ok();
}

#[test]
fn the_limit_of_open_files_is_raised() {
    let directory = tempfile::tempdir().expect("made");
    let up = Up::bare().command(directory.path());
    let mut command = Command::new("prlimit");
    command.arg("--nofile=1024:4000").arg(built("coracle")).args(up.get_args());
    let cluster = Process::start(command);
    assert!(cluster.next_line().is_some_and(|line| line.starts_with("ready in")));
    let pid = fs::read_to_string(directory.path().join("lock")).expect("a running cluster");
    let limits = fs::read_to_string(format!("/proc/{}/limits", pid.trim())).expect("readable");
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files"));
    assert_eq!(Vec::from_iter(line.expect("listed").split_whitespace()), ["4000", "4000", "files"]);
}
