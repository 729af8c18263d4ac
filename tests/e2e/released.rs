//! Data directories, backups and saved states that earlier releases wrote; `tests/released/README.md` lists them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::UNIX_EPOCH;

use serde_json::{Value, json};
use tempfile::TempDir;
use tests::{
    Answer, Clock, Process, Shell, TestCluster, Up, as_nobody, built, coracle, eventually,
    free_ports, give_to_nobody, isolate_network, kubectl, run, start_single_member,
};

use super::rootless::Installed;

pub const RELEASED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/released");

/// 2027-01-01 08:00 in Unix time, when all certificates and tokens of the fixtures are valid.
const THEN: i64 = 1_798_790_400;

/// Prints the lines of the file `history` with the hashes of the values that the store returns.
const HISTORY: &str = r#"while read -r revision key _; do
    ctl get "$(printf "$key")" --rev=$revision --print-value-only >value
    if [ -s value ]; then hash=$(head -c -1 value | sha256sum); else hash=deleted; fi
    echo "$revision $key ${hash:0:16}"
done <history"#;

/// An unpacked archive, and a clock that starts at [`THEN`].
struct Fixture {
    directory: TempDir,
    clock: Clock,
}

impl Fixture {
    fn unpack(name: &str) -> Self {
        eprintln!("fixture {name}");
        let directory = tempfile::tempdir().expect("a directory");
        let mut tar = Command::new("tar");
        tar.arg("-xzf").arg(format!("{RELEASED}/{name}.tar.gz"));
        run(tar.current_dir(&directory), "").ok();
        let now = UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
        let clock = Clock::shifted_by(THEN - i64::try_from(now).expect("small"));
        Self { directory, clock }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).expect("in the archive")
    }

    fn coracle(&self, line: &str) -> Command {
        let mut command = coracle();
        command.args(line.split_whitespace()).envs(self.clock.environment());
        command.current_dir(&self.directory);
        command
    }

    /// kubectl has the real clock, by which the server's certificate may have expired.
    fn kubectl(&self, kubeconfig: &Path, line: &str, input: &str) -> Answer {
        let mut command = kubectl(kubeconfig, &self.path("cache"), &["--insecure-skip-tls-verify"]);
        run(command.args(line.split(' ')).current_dir(&self.directory), input)
    }

    /// Runs a script in which `ctl` is a client of the store at `port`.
    fn script(&self, port: u16, script: &str) -> Answer {
        let ctl = format!(r#"ctl() {{ "$0" ctl --endpoints=http://127.0.0.1:{port} "$@"; }}"#);
        let mut bash = Command::new("bash");
        bash.arg("-ec").arg(format!("{ctl}\n{script}")).arg(built("coracle"));
        run(bash.current_dir(&self.directory), "")
    }

    /// The clock's variables, to put before a command in a shell.
    fn clock_assignments(&self) -> String {
        self.clock.environment().map(|(name, path)| format!("{name}={}", path.display())).join(" ")
    }

    /// Every field of the objects in `file` has its value.
    fn assert_fields(&self, kubeconfig: &Path, file: &str) {
        let found = self.kubectl(kubeconfig, &format!("get -f {file} -o json"), "").json();
        for (index, line) in self.read(file).lines().enumerate() {
            let recorded: Value = serde_json::from_str(line).expect("JSON");
            let found = &found["items"][index];
            assert!(includes(found, &recorded), "{recorded}\nbecame\n{found}");
        }
    }

    /// Waits until the pod with the volume of a namespace runs.
    fn await_keeper(&self, kubeconfig: &Path, namespace: &str) {
        let exec = format!("-n {namespace} exec keeper-0 -- /hello exit 0");
        eventually(&exec, || self.kubectl(kubeconfig, &exec, "").succeeded());
    }

    /// Every recorded field has its value, and the recorded token is accepted.
    fn assert_objects(&self, kubeconfig: &Path) {
        self.assert_fields(kubeconfig, "objects");
        let token = self.read("token");
        let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview",
            "spec": {"token": token.trim()}});
        let create = "create --raw /apis/authentication.k8s.io/v1/tokenreviews -f -";
        let review = self.kubectl(kubeconfig, create, &review.to_string()).json();
        assert_eq!(review["status"]["user"]["username"], "system:serviceaccount:shop:robot");
    }

    /// The controllers run a new workload, and have replaced no pod and changed no object by then.
    fn assert_resumed(&self, kubeconfig: &Path) {
        let output = |line: &str| self.kubectl(kubeconfig, line, "").ok();
        output("create deployment later --image=coracle/hello:1");
        output("rollout status deployment/later");
        let pods = output(
            "-n shop get pods --no-headers -o custom-columns=N:.metadata.name,U:.metadata.uid",
        );
        assert_eq!(sorted_words(&pods), sorted_words(&self.read("pods")));
        self.assert_objects(kubeconfig);
    }
}

/// True if `found` has all that `recorded` has. A later release may add fields.
fn includes(found: &Value, recorded: &Value) -> bool {
    match (found, recorded) {
        (Value::Object(_), Value::Object(fields)) => {
            fields.iter().all(|(name, value)| includes(&found[name], value))
        }
        (Value::Array(found), Value::Array(items)) => {
            found.len() == items.len()
                && found.iter().zip(items).all(|(found, item)| includes(found, item))
        }
        _ => found == recorded,
    }
}

fn sorted_words(text: &str) -> Vec<&str> {
    let mut words = Vec::from_iter(text.split_whitespace());
    words.sort_unstable();
    words
}

#[test]
fn a_cluster_of_the_first_release_has_its_objects() {
    let fixture = Fixture::unpack("up-5591070");
    let cluster = fixture.clock.of(Up::hollow()).start_in(&fixture.path("data"));
    let get =
        |line: &str| fixture.kubectl(&cluster.kubeconfig(), &format!("-n shop get {line}"), "");
    let names = get("-o name configmaps,deployments,replicasets,secrets,services").ok();
    assert_eq!(sorted_words(&names), sorted_words(&fixture.read("names")));
    let list = get("-o json configmap/c7 secret/s deployment/web").json();
    assert_eq!(list["items"][0]["data"], json!({"k": "value 7", "text": "ünïcode ✓"}));
    assert_eq!(list["items"][1]["data"]["password"], "dG9wc2VjcmV0");
    assert_eq!(list["items"][2]["spec"]["replicas"], 3);
}

#[test]
fn stopped_clusters_resume() {
    for (name, flag) in [("up-9b92b34", "--node-name=node1"), ("up-b05d2b5", "--nodes=3")] {
        let fixture = Fixture::unpack(name);
        let cluster = fixture.clock.of(Up::hollow().arg(flag)).start_in(&fixture.path("data"));
        fixture.assert_resumed(&cluster.kubeconfig());
    }
}

#[test]
fn killed_servers_resume() {
    // A server keeps its peer port.
    isolate_network();
    let line =
        "server --runtime=hollow --node-name=s1 --advertise-address=127.0.0.1 --data-dir=data";
    for name in ["server-9b92b34", "server-b05d2b5", "server-043d426"] {
        let fixture = Fixture::unpack(name);
        let server = Process::start(fixture.coracle(line));
        assert!(server.take(1)[0].starts_with("ready in"));
        fixture.assert_resumed(&fixture.path("data/admin.kubeconfig"));
    }
}

#[test]
fn additional_nodes_start_from_the_saved_flags_and_run_their_pods() {
    let fixture = Fixture::unpack("nodes-b05d2b5");
    let shell = Shell::new().with_data_dir("/var/lib/coracle");
    shell.ok(&format!("mv {} $CORACLE_DATA_DIR", fixture.path("data").display()));
    // The recorded kubeconfig could be that of a real user of this machine.
    shell.ok(r#"sed -i "s|/home/user|$HOME|" $CORACLE_DATA_DIR/cluster.json"#);
    shell.ok(&format!("{} coracle start", fixture.clock_assignments()));
    let kubeconfig = Path::new("/var/lib/coracle/admin.kubeconfig");
    for pod in ["db-0", "db-1"] {
        let exec = format!("-n shop exec {pod} -- /hello exit 0");
        eventually(&exec, || fixture.kubectl(kubeconfig, &exec, "").succeeded());
    }
    fixture.assert_objects(kubeconfig);
    assert_eq!(
        shell.ok("coracle node ls | tail -n +2 | tr -s ' '"),
        "node1 1 running\nnode-2 2 running\nnode-3 3 running\nnode-4 4 stopped"
    );
    let labelled = fixture.kubectl(kubeconfig, "get nodes -l disk=ssd -o name", "").ok();
    assert_eq!(labelled, "node/node-2\n");
    assert_eq!(shell.ok("cat $CORACLE_DATA_DIR/volumes/*/file"), "kept");
}

#[test]
fn backups_and_repositories_restore_their_objects() {
    for commit in ["9b92b34", "b05d2b5"] {
        let fixture = Fixture::unpack(&format!("expected-backup-{commit}"));
        let repository = Fixture::unpack(&format!("repository-{commit}"));
        let sources = [
            ("from-file", format!("{RELEASED}/backup-{commit}.tar.gz")),
            ("from-repository", format!("--repository={}", repository.directory.path().display())),
        ];
        for (name, source) in sources {
            run(fixture.coracle("restore --data-dir").arg(name).arg(source), "").ok();
            let cluster = fixture.clock.of(Up::bare()).start_in(&fixture.path(name));
            fixture.assert_objects(&cluster.kubeconfig());
        }
    }
}

#[test]
fn recorded_settings_history_and_bin_survive() {
    let fixture = Fixture::unpack("nodes-043d426");
    let shell = Shell::new().with_data_dir("/var/lib/coracle");
    let unpacked = fixture.directory.path().display();
    let coracle = |line: &str| shell.ok(&format!("{} coracle {line}", fixture.clock_assignments()));
    shell.ok(&format!("mv {unpacked}/data $CORACLE_DATA_DIR; mv {unpacked}/manifests ."));
    shell.ok(r#"sed -i "s|/mnt/home|$HOME|" $CORACLE_DATA_DIR/{cluster,settings}.json"#);
    coracle("start");
    let kubeconfig = Path::new("/var/lib/coracle/admin.kubeconfig");
    fixture.await_keeper(kubeconfig, "kept");
    fixture.assert_resumed(kubeconfig);
    for object in ["namespace/binned", "secret/word -n kept"] {
        coracle(&format!("undo --yes {object}"));
    }
    fixture.await_keeper(kubeconfig, "binned");
    fixture.assert_fields(kubeconfig, "binned");
    assert_eq!(shell.ok("sort $CORACLE_DATA_DIR/volumes/pvc-*/file"), "binned\nkept");
    assert!(coracle("image list").contains("localhost/note"));
}

#[test]
fn isolated_control_planes_resume_with_their_nodes_files() {
    let fixture = Fixture::unpack("isolated-043d426");
    let shell = Shell::new();
    shell.ok(&format!("mkdir clusters; mv {} clusters", fixture.path("ha").display()));
    shell.ok(r#"sed -i "s|/mnt/home|$HOME|" clusters/ha/cluster.json"#);
    // The nodes inherit the clock's variables, so its files need the same path in each root.
    let [(_, library), (_, shift)] = fixture.clock.environment();
    shell.ok(&format!(
        "for root in / clusters/ha/data/nodes/*/root; do cp -P {} {} $root/var/lib; done",
        library.display(),
        shift.display()
    ));
    shell.ok("LD_PRELOAD=/var/lib/clock.so CLOCK_SHIFT=/var/lib/shift coracle start ha");
    let kubeconfig = shell.home().join("clusters/ha/data/admin.kubeconfig");
    fixture.await_keeper(&kubeconfig, "kept");
    fixture.assert_fields(&kubeconfig, "objects");
    let create = "create configmap now -o jsonpath={.metadata.creationTimestamp}";
    let now = fixture.kubectl(&kubeconfig, create, "").ok();
    assert!(now.starts_with("2027-01-01T08:"), "the nodes have the real clock: {now}");
    assert_eq!(shell.ok("coracle node exec coracle-worker cat /mnt/file"), "own");
    assert_eq!(shell.ok("cat clusters/ha/data/volumes/pvc-*/file"), "kept");
    assert_eq!(shell.ok("coracle node ls | grep -c stopped"), "1");
}

#[test]
fn plain_and_encrypted_backups_restore_their_objects_and_volumes() {
    let fixture = Fixture::unpack("encrypted-043d426");
    fs::copy(format!("{RELEASED}/backup-043d426.tar.gz"), fixture.path("plain")).expect("copied");
    for (name, source) in [
        ("from-plain", "plain"),
        ("from-file", "--identity=key backup.age"),
        ("from-repository", "--identity=key --repository=repository"),
    ] {
        let restore = format!("restore --data-dir={name} {source}");
        run(&mut fixture.coracle(&restore), "").ok();
        let file = format!("{name}/volumes/pvc-dec83be6-1414-4ab0-a785-75b68df34d05/file");
        assert_eq!(fixture.read(&file).trim(), "kept");
        let cluster = fixture.clock.of(Up::bare()).start_in(&fixture.path(name));
        fixture.assert_objects(&cluster.kubeconfig());
    }
    let images = run(&mut fixture.coracle("image list --data-dir=from-plain"), "").ok();
    assert!(images.contains("localhost/note"), "{images}");
}

#[test]
fn a_user_without_subordinate_ids_gets_the_files_of_other_users() {
    tests::require_user_namespaces();
    let installed = Installed::new();
    let home = tempfile::tempdir().expect("a directory");
    fs::copy(format!("{RELEASED}/backup-043d426.tar.gz"), home.path().join("backup"))
        .expect("copied");
    give_to_nobody(home.path());
    give_to_nobody(&home.path().join("backup"));

    let mut restore = as_nobody(installed.binary());
    restore.args(["restore", "--data-dir=data", "backup"]).env("HOME", home.path());
    let answer = run(restore.current_dir(&home), "");
    assert!(answer.stderr.contains("the owners of 1 of the backup's files"), "{}", answer.stderr);
    answer.ok();
    let file = home.path().join("data/volumes/pvc-dec83be6-1414-4ab0-a785-75b68df34d05/file");
    assert_eq!(fs::read_to_string(file).expect("restored").trim(), "kept");
}

#[test]
fn a_saved_state_resumes() {
    let fixture = Fixture::unpack("state-b05d2b5");
    let cluster = TestCluster::start_as(fixture.coracle(""), &["--from=state"]);
    fixture.assert_resumed(&cluster.kubeconfig);
}

#[test]
fn a_store_of_the_first_release_has_its_keys() {
    let (fixture, ports) = (Fixture::unpack("store-5591070"), free_ports::<2>());
    let _member = start_single_member(fixture.coracle("store"), &fixture.path("data"), ports);
    assert_eq!(fixture.script(ports[0], "ctl get --prefix k").ok(), fixture.read("keys"));
    fixture.script(ports[0], "ctl put later value").ok();
}

#[test]
fn a_killed_store_and_its_snapshots_have_history_leases_and_users() {
    for name in ["store-b05d2b5", "store-043d426", "store-1453bcb"] {
        assert_store(&Fixture::unpack(name));
    }
}

fn assert_store(fixture: &Fixture) {
    let ports = free_ports::<2>();
    let peer = format!("http://127.0.0.1:{}", ports[1]);
    let flags =
        format!("--name=one --initial-cluster=one={peer} --initial-advertise-peer-urls={peer}");
    for name in ["coracle", "etcd"] {
        let restore = format!("ctl snapshot restore {name}.db --data-dir={name} {flags}");
        run(&mut fixture.coracle(&restore), "").ok();
    }
    let script = |text: &str| fixture.script(ports[0], text);
    let stopped = Some("stopped").filter(|name| fixture.path(name).exists());
    for name in ["data", "coracle", "etcd"].into_iter().chain(stopped) {
        let _member = start_single_member(fixture.coracle("store"), &fixture.path(name), ports);
        let reader = "ctl --user=reader:reader-password get";
        assert_eq!(script(&format!("{reader} k1")).ok(), "k1\nround 3\n");
        assert!(script(&format!("{reader} last")).err().contains("permission denied"));
        script("ctl --user=root:root-password auth disable").ok();
        assert!(script("ctl lease timetolive 1234 --keys").ok().contains("[leased/a size/4096]"));
        assert!(script("ctl get k1 --rev=5").err().contains("compacted"));
        assert_eq!(script(HISTORY).ok(), fixture.read("history"));
    }
}
