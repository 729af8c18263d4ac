//! Data directories, backups and saved states that earlier releases wrote; `tests/released/README.md` lists them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::UNIX_EPOCH;

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::{
    Answer, Clock, Process, Shell, TestCluster, Up, as_nobody, await_member, built, coracle,
    eventually, free_ports, give_to_nobody, isolate_network, kubectl, run, start_single_member,
};

use super::rootless::Installed;

pub const RELEASED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/released");

/// 2027-01-09 13:00 in Unix time, when all certificates and tokens of the fixtures are valid.
const THEN: i64 = 1_799_499_600;

/// The flags of the server that wrote the archives `server-*`.
const SERVER: &str =
    "server --runtime=hollow --node-name=s1 --advertise-address=127.0.0.1 --history-max-age=3650d";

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
        let archives = ["gz", "zst"].map(|suffix| format!("{RELEASED}/{name}.tar.{suffix}"));
        let archive = archives.iter().find(|path| Path::new(path).exists()).expect("an archive");
        tar.args(["--numeric-owner", "-xf", archive]);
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

    fn start_server(&self, data_dir: &str) -> Process {
        let server = Process::start(self.coracle(&format!("{SERVER} --data-dir={data_dir}")));
        assert!(server.take(1)[0].starts_with("ready in"));
        server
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

/// A machine whose `/var/lib` and `/mnt` are those of an archive. Stored objects and links name these paths, so the
/// files cannot lie elsewhere. Its clusters end with it.
struct Machine {
    shell: Shell,
    fixture: Fixture,
}

impl Machine {
    fn unpack(name: &str) -> Self {
        let fixture = Fixture::unpack(name);
        let shell = Shell::new();
        let unpacked = fixture.directory.path().display();
        let [(_, library), (_, shift)] = fixture.clock.environment();
        // Isolated nodes inherit the clock's variables, so its files need the same path in each root.
        shell.ok(&format!(
            "shopt -s nullglob; mount -t tmpfs mnt /mnt
            for place in var/lib mnt; do for entry in {unpacked}/$place/*; do mv $entry /$place; done; done
            mkdir -p /mnt/home
            for root in / /var/lib/coracle-clusters/ha/data/nodes/*/root; do cp -P {} {} $root/var/lib; done",
            library.display(),
            shift.display()
        ));
        Self { shell, fixture }
    }

    /// Runs a script with the fixture's clock, and with the variables of its file `facts`.
    fn run(&self, script: &str) -> Answer {
        let unpacked = self.fixture.directory.path().display();
        self.shell.run(&format!(
            "export HOME=/mnt/home LD_PRELOAD=/var/lib/clock.so CLOCK_SHIFT=/var/lib/shift
            unset CORACLE_CLUSTERS_DIR; cd {unpacked}; [ ! -e facts ] || . ./facts
            {script}"
        ))
    }

    #[track_caller]
    fn ok(&self, script: &str) -> String {
        self.run(script).ok().trim().to_owned()
    }

    /// Waits until the pod of a namespace runs, with the volume whose file has `content`.
    fn assert_volume(&self, kubeconfig: &Path, namespace: &str, content: &str) {
        let mount = format!("-n {namespace} get statefulset keeper -o jsonpath={{..mountPath}}");
        let mounts = self.fixture.kubectl(kubeconfig, &mount, "").ok();
        let directory = mounts.split(' ').next().expect("a mount");
        let read = format!("-n {namespace} exec keeper-0 -- /hello cat {directory}/file");
        eventually(&read, || self.fixture.kubectl(kubeconfig, &read, "").stdout.trim() == content);
    }

    /// Waits until the Ingress serves `host` with a certificate of the recorded authorities.
    fn assert_certificate(&self, host: &str) {
        let curl = format!(
            "curl -sS --cacert authority.crt --resolve {host}:443:127.0.0.1 https://{host}"
        );
        eventually(&curl, || self.run(&curl).succeeded());
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.run("coracle down --all --now");
    }
}

/// Takes back what 0.2.0 and 0.3.0 have recorded as differences and as a large former value. `coracle` runs a command
/// of that program on the cluster.
fn assert_history(fixture: &Fixture, kubeconfig: &Path, coracle: &dyn Fn(&str)) {
    let get = |line: &str| fixture.kubectl(kubeconfig, &format!("get {line}"), "").ok();
    for version in [2, 1] {
        coracle(&format!("undo --yes configmap/notes --to $notes_{version}"));
        let notes = get("configmap/notes -o jsonpath={.data.notes}");
        assert!(notes.contains(&format!("version {version}")), "{notes}");
    }
    coracle("undo --yes --release memo");
    assert_eq!(get("configmap/memo -o jsonpath={.data.round}"), "1");
    coracle("undo --yes configmap/large-3");
    get("configmap/large-3");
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
    for name in ["server-9b92b34", "server-b05d2b5", "server-043d426", "server-1453bcb"] {
        let fixture = Fixture::unpack(name);
        let _server = fixture.start_server("data");
        fixture.assert_resumed(&fixture.path("data/admin.kubeconfig"));
    }
}

#[test]
fn a_killed_server_of_0_3_has_its_history() {
    isolate_network();
    let fixture = Fixture::unpack("server-d8c37d5");
    let _server = fixture.start_server("data");
    let kubeconfig = fixture.path("data/admin.kubeconfig");
    fixture.assert_resumed(&kubeconfig);
    fixture.kubectl(&kubeconfig, "get configmap/last", "").ok();
    let coracle = |line: &str| {
        let mut bash = Command::new("bash");
        bash.arg("-ec").arg(format!(r#". ./facts; "$0" {line} --data-dir=data"#));
        bash.arg(built("coracle")).envs(fixture.clock.environment());
        run(bash.current_dir(&fixture.directory), "").ok();
    };
    assert_history(&fixture, &kubeconfig, &coracle);
    coracle("undo --yes deployment/web -n sick --to healthy");
}

#[test]
fn a_restore_of_0_3_starts_and_is_undone() {
    isolate_network();
    let fixture = Fixture::unpack("server-d8c37d5");
    let kubeconfig = fixture.path("restored/admin.kubeconfig");
    let discarded = || fixture.kubectl(&kubeconfig, "get configmap/discarded", "");
    let mut server = fixture.start_server("restored");
    fixture.assert_objects(&kubeconfig);
    assert!(discarded().err().contains("NotFound"));
    server.end(Signal::SIGTERM);
    run(&mut fixture.coracle("restore --undo --data-dir=restored"), "").ok();
    let _server = fixture.start_server("restored");
    discarded().ok();
}

#[test]
fn a_restore_of_0_2_its_copy_and_their_repository_keep_their_states() {
    let machine = Machine::unpack("drill-1453bcb");
    let state = |data_dir: &str| {
        let kubeconfig = Path::new(data_dir).join("admin.kubeconfig");
        machine.fixture.kubectl(&kubeconfig, "get configmap/state -o jsonpath={.data.*}", "").ok()
    };
    machine.ok("coracle start --all");
    assert_eq!(state("/var/lib/coracle"), "saved");
    assert_eq!(state("/var/lib/coracle-clusters/drill/data"), "drill");
    machine.ok(
        "coracle down --all --now; coracle restore --undo --cluster coracle; coracle start coracle",
    );
    assert_eq!(state("/var/lib/coracle"), "later");
    machine.ok("coracle restore 20270104-133418-104 --repository /mnt/backups --cluster third; coracle start third");
    assert_eq!(state("/var/lib/coracle-clusters/third/data"), "saved");
}

#[test]
fn a_cluster_of_0_2_has_its_disk_bins_history_and_certificates() {
    let machine = Machine::unpack("up-1453bcb");
    let fixture = &machine.fixture;
    let kubeconfig = Path::new("/var/lib/coracle/admin.kubeconfig");
    let coracle = |line: &str| drop(machine.ok(&format!("coracle {line}")));
    coracle("start coracle");
    for namespace in ["kept", "ondisk", "found", "exchanged"] {
        machine.assert_volume(kubeconfig, namespace, namespace);
    }
    fixture.assert_resumed(kubeconfig);
    machine.assert_certificate("shop.localhost");
    machine.assert_certificate("shop.example.com");
    assert_history(fixture, kubeconfig, &coracle);
    coracle("undo --yes configmap/pair-a");
    fixture.kubectl(kubeconfig, "get configmap/pair-b", "").ok();
    assert!(!machine.run("coracle undo --yes secret/purged").succeeded());
    assert_bins(&machine, kubeconfig);
    assert!(machine.ok("coracle image list").contains("localhost/note"));
}

#[test]
fn a_cluster_of_0_3_has_its_disk_bins_history_images_and_former_context() {
    let machine = Machine::unpack("up-d8c37d5");
    let fixture = &machine.fixture;
    let kubeconfig = Path::new("/var/lib/coracle-clusters/demo/data/admin.kubeconfig");
    let coracle = |line: &str| drop(machine.ok(&format!("coracle {line}")));
    coracle("start demo");
    for namespace in ["kept", "ondisk", "private", "exchanged"] {
        machine.assert_volume(kubeconfig, namespace, namespace);
    }
    fixture.assert_resumed(kubeconfig);
    machine.assert_certificate("shop.localhost");
    assert_history(fixture, kubeconfig, &coracle);
    coracle("undo --yes deployment/web -n sick --to healthy");
    coracle("node start node-3");
    fixture.kubectl(kubeconfig, "taint node node-3 away-", "").ok();
    assert_bins(&machine, kubeconfig);
    assert_layers(&machine);
    coracle("rm --force demo");
    assert_eq!(machine.ok("kubectl config current-context"), "former");
}

#[test]
fn a_cluster_of_0_3_outlasts_a_prune_and_needs_no_shared_store_after_its_start() {
    let machine = Machine::unpack("up-d8c37d5");
    machine.ok("coracle image store --prune");
    let kept = machine.ok("coracle image store");
    assert!(kept.contains("localhost/plain") && !kept.contains("localhost/left"), "{kept}");
    machine.ok("coracle start demo; coracle down --all --now
        test -z \"$(ls /var/lib/coracle-clusters/.images/*/clusters)\"
        rm -r /var/lib/coracle-clusters/.images; coracle start demo");
    assert_layers(&machine);
}

#[test]
fn clusters_that_0_3_simulated_unasked_stay_simulated() {
    let machine = Machine::unpack("simulated-d8c37d5");
    let assert_simulated = |start: &str| {
        let output = machine.ok(start);
        assert!(output.contains("pods are only simulated"), "{start}: {output}");
    };
    assert_eq!(machine.ok("coracle ls | grep -c ' hollow '"), "2");
    // A service has only the flags of its unit, also at its second start.
    for _ in 0..2 {
        assert_simulated(
            "rm -f log; NOTIFY_SOCKET=/run/none coracle up --data-dir /var/lib/coracle-clusters/several/data --nodes 33 >log &
            until grep -qs '^Ctrl-C' log; do kill -0 $!; sleep 0.1; done; kill $!; wait $!; cat log",
        );
    }
    assert_simulated("coracle up -d --cluster fallback --max-pods 7");
    assert_simulated(
        "coracle rm --force fallback; coracle restore /mnt/fallback.tar.gz --cluster again; coracle start again",
    );
}

/// Brings back two deleted namespaces, and the volume that a partial restore has replaced.
fn assert_bins(machine: &Machine, kubeconfig: &Path) {
    machine.ok("coracle undo --yes namespace/binned; coracle undo --yes $exchange");
    machine.assert_volume(kubeconfig, "binned", "binned");
    machine.assert_volume(kubeconfig, "offdisk", "offdisk");
    machine.assert_volume(kubeconfig, "exchanged", "later");
    machine.fixture.assert_fields(kubeconfig, "binned");
}

/// The images of 0.3.0 are exported with the layers that they came with, although the store keeps no plain archives.
fn assert_layers(machine: &Machine) {
    machine.ok(
        r#"for name in plain zipped; do
            mkdir $name; coracle image export localhost/$name:1 $name.tar; tar -xf $name.tar -C $name
            layers=layers_$name
            for blob in $name/blobs/sha256/*; do gzip -dcf $blob | sha256sum; done >digests
            for digest in ${!layers:?}; do grep ${digest#*:} digests; done
        done"#,
    );
}

#[test]
fn isolated_nodes_of_0_2_keep_their_files_and_revocations() {
    let machine = Machine::unpack("up-1453bcb");
    assert_isolated(&machine);
    assert_eq!(machine.ok("coracle node exec coracle-worker cat /mnt/file"), "own");
    let refused = machine.fixture.kubectl(&machine.fixture.path("revoked"), "get namespaces", "");
    let message = refused.err();
    assert!(message.contains("revoked certificate"), "{message}");
}

#[test]
fn isolated_nodes_of_0_3_keep_their_own_images() {
    let machine = Machine::unpack("up-d8c37d5");
    assert_isolated(&machine);
    assert_layers(&machine);
}

fn assert_isolated(machine: &Machine) {
    machine.ok("CORACLE_IMAGE_CACHE=off coracle start ha");
    let kubeconfig = Path::new("/var/lib/coracle-clusters/ha/data/admin.kubeconfig");
    machine.assert_volume(kubeconfig, "kept", "kept");
    machine.fixture.assert_fields(kubeconfig, "isolated");
}

#[test]
fn backups_with_named_disks_restore_their_objects_and_volumes() {
    for (name, source) in [
        ("encrypted-1453bcb", format!("{RELEASED}/backup-1453bcb.tar.gz")),
        ("encrypted-1453bcb", "--identity=key backup.age".to_owned()),
        ("encrypted-1453bcb", "--identity=key --repository=repository".to_owned()),
        ("expected-backup-d8c37d5", format!("{RELEASED}/backup-d8c37d5.tar.gz")),
    ] {
        let machine = Machine::unpack(name);
        machine
            .ok(&format!("mkdir /mnt/disk; coracle restore --data-dir=/var/lib/restored {source}"));
        let files =
            machine.ok("find /var/lib/restored/volumes /mnt/disk -name file -exec cat {} +");
        for content in ["kept", "ondisk", "exchanged", "later"] {
            assert!(files.contains(content), "{source}: {files}");
        }
        let fixture = &machine.fixture;
        let cluster = fixture.clock.of(Up::bare()).start_in(Path::new("/var/lib/restored"));
        fixture.assert_objects(&cluster.kubeconfig());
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
    assert!(now.starts_with("2027-01-09T13:"), "the nodes have the real clock: {now}");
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
    assert_store(&Fixture::unpack("store-b05d2b5"), &["data"]);
    assert_store(&Fixture::unpack("store-043d426"), &["data"]);
    assert_store(&Fixture::unpack("store-1453bcb"), &["data", "stopped"]);
}

#[test]
fn stores_that_0_3_has_taken_over_or_restored_and_its_snapshots_open() {
    assert_store(&Fixture::unpack("store-d8c37d5"), &["taken", "restored"]);
}

#[test]
fn three_members_of_0_3_resume_and_refuse_one_of_an_earlier_cluster() {
    isolate_network();
    let fixture = Fixture::unpack("store-d8c37d5");
    let start = |number: u16, data_dir: &str| {
        let client = format!("http://127.0.0.1:{number}2379");
        let peer = format!("http://127.0.0.1:{number}2380");
        Process::start(fixture.coracle(&format!(
            "store --name=m{number} --data-dir={data_dir} --listen-client-urls={client} --advertise-client-urls={client} \
             --listen-peer-urls={peer} --initial-advertise-peer-urls={peer}"
        )))
    };
    let mut members = [start(1, "m1"), start(2, "m2"), start(3, "m3")];
    members.iter_mut().for_each(await_member);
    assert_content(&fixture, 22379);
    let list = "ctl member list | cut -d, -f1,3 | paste -sd ' '";
    let listed = fixture.script(12379, list).ok();
    assert_eq!(fixture.read("facts").trim(), format!("members='{}'", listed.trim()));
    members[2].end(Signal::SIGTERM);
    assert_eq!(start(3, "earlier").wait().code(), Some(1));
}

/// Opens the fixture's snapshots, and these directories of single members.
fn assert_store(fixture: &Fixture, directories: &[&str]) {
    let ports = free_ports::<2>();
    let peer = format!("http://127.0.0.1:{}", ports[1]);
    let flags =
        format!("--name=one --initial-cluster=one={peer} --initial-advertise-peer-urls={peer}");
    for name in ["coracle", "etcd"] {
        let restore = format!("ctl snapshot restore {name}.db --data-dir={name} {flags}");
        run(&mut fixture.coracle(&restore), "").ok();
    }
    for name in directories.iter().chain(&["coracle", "etcd"]) {
        let _member = start_single_member(fixture.coracle("store"), &fixture.path(name), ports);
        assert_content(fixture, ports[0]);
    }
}

fn assert_content(fixture: &Fixture, port: u16) {
    let script = |text: &str| fixture.script(port, text);
    let reader = "ctl --user=reader:reader-password get";
    assert_eq!(script(&format!("{reader} k1")).ok(), "k1\nround 3\n");
    assert!(script(&format!("{reader} last")).err().contains("permission denied"));
    script("ctl --user=root:root-password auth disable").ok();
    assert!(script("ctl lease timetolive 1234 --keys").ok().contains("[leased/a size/4096]"));
    assert!(script("ctl get k1 --rev=5").err().contains("compacted"));
    assert_eq!(script(HISTORY).ok(), fixture.read("history"));
}
