//! Moving data from a real etcd to the store and back.

use std::path::PathBuf;

use nix::sys::signal::Signal;
use store::{KeyRange, RangeRequest, Store};
use tests::{Process, await_member};

use super::document;
use super::hosts::{Hosts, copy};
use super::load::{Load, contents};

const BACKUP: &str = "Backup and restore";
const ETCD: &str = "From etcd, and back";
const ALL: [char; 3] = ['a', 'b', 'c'];
const WAL_DIR: &str = "--wal-dir /var/lib/store-log";

/// A command of the document with only member `a` instead of three.
fn alone(command: &str) -> String {
    let (before, after) = command.split_once(",b=").expect("it has others");
    let (_, after) = after.split_once(' ').expect("more follows");
    format!("{before} {after}")
}

fn start_etcd(hosts: &Hosts, etcd: &str, name: char, command: &str) -> Process {
    // etcd takes the same flags.
    let mut member = hosts.start(name, &command.replace("coracle store", etcd));
    await_member(&mut member);
    member
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn data_move_from_etcd_to_the_store_and_back() {
    let [program, restorer] =
        ["etcd", "etcdutl"].map(|name| tests::require_etcd(name).display().to_string());
    tests::require_tool("etcdctl");
    let hosts = Hosts::new();
    let first = alone(&document::first_start());
    let etcd = start_etcd(&hosts, &program, 'a', &first);
    let from_etcd = hosts.connect('a').await;
    let load = Load::start(vec![from_etcd.clone()]);
    load.grow(60).await;
    load.stop().await;
    let (revision, then) = contents(&from_etcd, 0).await;
    let save = |hosts: &Hosts, command: &str| {
        let mut command = hosts.shell('a', command);
        command.env("ETCDCTL_ENDPOINTS", hosts.endpoint('a'));
        let output = command.output().expect("it runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    };
    save(&hosts, &document::command(ETCD, "etcdctl snapshot save"));
    drop((etcd, from_etcd));
    hosts.wipe('a');

    let restore = alone(&document::command(BACKUP, "coracle ctl snapshot restore"));
    hosts.run_ok('a', &restore.replace("backup.db", "etcd.db"));
    let member = hosts.start_all(&['a'], &document::command(BACKUP, "coracle store"));
    let store = hosts.connect('a').await;
    let (latest, now) = contents(&store, 0).await;
    assert!(now == then && latest == revision, "revision {revision} became {latest}");
    let old =
        RangeRequest { range: KeyRange::prefix("left/"), revision: 10, ..RangeRequest::default() };
    store.range(old).await.expect("history came along");
    let load = Load::start(vec![store.clone()]);
    load.grow(60).await;
    load.stop().await;
    let (revision, then) = contents(&store, 0).await;
    save(&hosts, &document::command(BACKUP, "coracle ctl snapshot save"));
    drop((member, store));
    hosts.wipe('a');

    let back = restore.replace("coracle ctl", &restorer);
    hosts.run_ok('a', &back);
    let _etcd = start_etcd(&hosts, &program, 'a', &first);
    let etcd = hosts.connect('a').await;
    let (latest, now) = contents(&etcd, 0).await;
    assert!(now == then && latest == revision, "revision {revision} became {latest}");
}

/// The error of a start that must be refused.
fn refusal(hosts: &Hosts, name: char, command: &str) -> String {
    let output = hosts.run(name, command);
    let error = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1), "{error}");
    error
}

/// The programs of one release of etcd.
struct Release {
    etcd: PathBuf,
    etcdctl: PathBuf,
    /// The one with `snapshot restore`.
    restorer: PathBuf,
}

impl Release {
    /// The packages of the distribution. Debian 12 and Ubuntu 24.04 have 3.4.
    fn packaged() -> Self {
        let [etcd, etcdctl] = ["etcd", "etcdctl"].map(tests::require_tool);
        let etcdutl = etcdctl.with_file_name("etcdutl");
        let restorer = if etcdutl.exists() { etcdutl } else { etcdctl.clone() };
        Self { etcd, etcdctl, restorer }
    }

    fn latest() -> Self {
        let [etcd, etcdctl, restorer] =
            ["etcd3.7", "etcdctl3.7", "etcdutl3.7"].map(tests::require_tool);
        Self { etcd, etcdctl, restorer }
    }

    /// Hosts that have this release as `etcd`, `etcdctl` and `restorer`.
    fn hosts(&self) -> Hosts {
        let hosts = Hosts::new();
        hosts.install("etcd", &self.etcd);
        hosts.install("etcdctl", &self.etcdctl);
        hosts.install("restorer", &self.restorer);
        hosts
    }
}

/// The commands that a refusal prints for the step `number`.
fn printed_step(refusal: &str, number: u32) -> String {
    let (_, step) = refusal.split_once(&format!("\n{number}. ")).expect("it has the step");
    step.split("\n\n").nth(1).expect("commands follow").to_owned()
}

fn run_script(hosts: &Hosts, name: char, script: &str) -> std::process::Output {
    std::fs::write(hosts.file(name, "script"), script).expect("written");
    hosts.shell(name, "sh script").env("ETCDCTL_USER", "root:secret").output().expect("it runs")
}

fn assert_runs(hosts: &Hosts, name: char, script: &str) {
    let output = run_script(hosts, name, script);
    assert!(output.status.success(), "{script}\n{}", String::from_utf8_lossy(&output.stderr));
}

/// The names, sizes and times of a member's files.
fn listing(hosts: &Hosts, name: char) -> String {
    hosts.run_ok(name, r"find /var/lib/store* -printf '%p %s %T@\n'")
}

async fn assert_printed_commands_move_the_data(release: Release, flags: &str) {
    let hosts = release.hosts();
    let ours = format!("{} {flags}", document::first_start());
    // Until it stops, it has its last writes in its log alone.
    let theirs = ours.replace("coracle store", "etcd --backend-batch-interval=1h --bcrypt-cost=4");
    let mut etcd = hosts.start_all(&ALL, &theirs);
    let load = Load::start(vec![hosts.connect('a').await]);
    load.grow(30).await;
    load.stop().await;
    let granted = hosts.run_ok('a', "etcdctl lease grant 3600");
    let lease = granted.split(' ').nth(1).expect("it has an id");
    hosts.run_ok('a', &format!("etcdctl put leased value --lease {lease}"));
    let (revision, then) = contents(&*hosts.connect('a').await, 0).await;
    for command in [
        "user add root:secret",
        "user grant-role root root",
        "role add reader",
        "role grant-permission reader read leased",
        "user add reader:word",
        "user grant-role reader reader",
        "auth enable",
        "--user root:secret put final value",
    ] {
        hosts.run_ok('a', &format!("etcdctl {command}"));
    }
    for member in &mut etcd {
        member.end(Signal::SIGKILL);
    }

    // The flags of a cluster's first member often name none of those that have joined it.
    let starts = [alone(&ours), ours.clone(), ours.clone()];
    let mut refusals = Vec::new();
    for (name, start) in ALL.into_iter().zip(&starts) {
        std::fs::write(hosts.data(name).join(".bashrc"), "").expect("written");
        let before = listing(&hosts, name);
        refusals.push(refusal(&hosts, name, start));
        assert_eq!(listing(&hosts, name), before);
    }

    // A quorum suffices.
    let mut etcd = hosts.start_all(&['a', 'b'], &theirs);
    let empty = ours.replace("/var/lib/store", "/var/lib/store-empty");
    assert!(refusal(&hosts, 'c', &empty).contains(":2380 is etcd"));
    assert_runs(&hosts, 'b', &printed_step(&refusals[1], 1));
    for member in &mut etcd {
        member.end(Signal::SIGKILL);
    }
    for name in ['a', 'c'] {
        copy(&hosts.file('b', "etcd.db"), &hosts.file(name, "etcd.db"));
    }
    let without_members = run_script(&hosts, 'a', &printed_step(&refusals[0], 2));
    assert!(!without_members.status.success() && hosts.data('a').join("member/snap/db").is_file());
    for name in ['a', 'c'] {
        copy(&hosts.file('b', "etcd.members"), &hosts.file(name, "etcd.members"));
    }
    let mut members = Vec::new();
    for (at, name) in ALL.into_iter().enumerate() {
        assert_runs(&hosts, name, &printed_step(&refusals[at], 2));
        assert!(hosts.data(name).join("member.etcd/wal").is_dir());
        members.push(hosts.start(name, &starts[at]));
    }
    members.iter_mut().for_each(await_member);

    assert_eq!(hosts.run_ok('a', "etcdctl --user reader:word get leased"), "leased\nvalue\n");
    assert!(!hosts.run('a', "etcdctl --user reader:word get final").status.success());
    hosts.run_ok('a', "etcdctl --user root:secret auth disable");
    assert_eq!(hosts.run_ok('a', "etcdctl get final"), "final\nvalue\n");
    let kept = hosts.run_ok('a', &format!("etcdctl lease timetolive {lease} --keys"));
    assert!(kept.contains("TTL(3600s)") && kept.contains("[leased]"), "{kept}");
    for name in ALL {
        assert_eq!(
            contents(&*hosts.connect(name).await, revision).await,
            (revision + 1, then.clone())
        );
    }
    hosts.run_ok('a', "etcdctl put later value");
    assert_eq!(contents(&*hosts.connect('c').await, 0).await.0, revision + 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn the_printed_commands_move_the_data_of_the_packaged_etcd() {
    assert_printed_commands_move_the_data(Release::packaged(), "").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn the_printed_commands_move_the_data_of_the_latest_etcd() {
    assert_printed_commands_move_the_data(Release::latest(), WAL_DIR).await;
}

/// `bump` are the flags that raise the revision by `raised`.
async fn assert_a_restore_is_taken_over(release: Release, bump: &str, raised: i64) {
    let hosts = release.hosts();
    let ours = format!("{} {WAL_DIR}", document::command(BACKUP, "coracle store"));
    let first = alone(&document::first_start());
    let mut etcd =
        start_etcd(&hosts, "etcd", 'd', &first.replace("a=https://10.0.0.1", "d=https://10.0.0.4"));
    let load = Load::start(vec![hosts.connect('d').await]);
    load.grow(30).await;
    load.stop().await;
    let (revision, then) = contents(&*hosts.connect('d').await, 0).await;
    let file = hosts.file('d', "backup.db").display().to_string();
    let mut save = hosts.shell('d', "etcdctl snapshot save backup.db");
    assert!(
        save.env("ETCDCTL_ENDPOINTS", hosts.endpoint('d')).status().expect("it runs").success()
    );
    etcd.end(Signal::SIGTERM);
    assert!(refusal(&hosts, 'd', &first).contains("etcd has run on"));
    // A log that has lost its end shows no leader, like a restored one.
    let log = "/var/lib/store/member/wal/0000000000000000-0000000000000000.wal";
    hosts.run_ok('d', &format!("truncate --size 200 {log}"));
    assert!(refusal(&hosts, 'd', &first).contains("etcd has run on"));

    // Members that etcd's tool and ours have restored find each other.
    let restore =
        document::command(BACKUP, "coracle ctl snapshot restore").replace("backup.db", &file);
    hosts.run_ok('a', &format!("{} {bump} {WAL_DIR}", restore.replace("coracle ctl", "restorer")));
    hosts.run_ok('b', &format!("{} {bump}", restore.replace("coracle ctl", "restorer")));
    hosts.run_ok('c', &format!("{restore} {bump}"));
    let without_wal_dir = ours.replace(WAL_DIR, "");
    let mut members =
        [hosts.start('a', &ours), hosts.start('b', &without_wal_dir), hosts.start('c', &ours)];
    members.iter_mut().for_each(await_member);
    for name in ALL {
        assert_eq!(
            contents(&*hosts.connect(name).await, 0).await,
            (revision + raised, then.clone())
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn what_the_packaged_etcd_has_restored_is_taken_over() {
    assert_a_restore_is_taken_over(Release::packaged(), "", 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn what_the_latest_etcd_has_restored_is_taken_over() {
    let bump = "--bump-revision 1000 --mark-compacted";
    assert_a_restore_is_taken_over(Release::latest(), bump, 1000).await;
}
