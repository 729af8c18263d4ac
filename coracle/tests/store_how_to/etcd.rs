//! Moving data from a real etcd to the store and back.

use nix::sys::signal::Signal;
use store::{KeyRange, RangeRequest, Store};
use tests::{Process, await_member};

use super::document;
use super::hosts::Hosts;
use super::load::{Load, assert_kept, contents};

const BACKUP: &str = "Backup and restore";
const ETCD: &str = "From etcd, and back";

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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn a_cluster_of_etcd_is_taken_over_by_an_exchange_of_binaries() {
    let program = tests::require_etcd("etcd").display().to_string();
    let hosts = Hosts::new();
    let ours = document::first_start();
    let mut etcd =
        ['a', 'b', 'c'].map(|name| hosts.start(name, &ours.replace("coracle store", &program)));
    etcd.iter_mut().for_each(await_member);
    let id = hosts.id('a', 'a');
    // They stop at different entries, and the two that start first lack the last writes.
    etcd[0].end(Signal::SIGTERM);
    assert!(refusal(&hosts, 'a', &ours).contains(":2380 is etcd"));
    assert!(!hosts.data('a').join("member.etcd").exists());
    let load = Load::start(vec![hosts.connect('c').await]);
    load.grow(30).await;
    let acknowledged = load.stop().await;
    let (revision, then) = contents(&*hosts.connect('c').await, 0).await;
    etcd[1].end(Signal::SIGTERM);
    etcd[2].end(Signal::SIGTERM);

    let _members = hosts.start_all(&['a', 'b', 'c'], &ours);
    for name in ['a', 'b', 'c'] {
        let (latest, now) = contents(&*hosts.connect(name).await, 0).await;
        assert!(now == then && latest == revision, "{name}: revision {revision} became {latest}");
        assert_kept(&now, &acknowledged);
        assert!(hosts.data(name).join("member.etcd/snap/db").is_file());
    }
    assert_eq!(hosts.id('a', 'a'), id);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn what_etcds_tool_restores_is_taken_over_and_a_killed_etcd_is_not() {
    let [program, restorer] =
        ["etcd", "etcdutl"].map(|name| tests::require_etcd(name).display().to_string());
    let hosts = Hosts::new();
    let first = alone(&document::first_start());
    // It saves its database only when it stops.
    let etcd = start_etcd(&hosts, &program, 'a', &format!("{first} --backend-batch-interval=1h"));
    let store = hosts.connect('a').await;
    store
        .put(store::PutRequest { key: "a".into(), ..Default::default() })
        .await
        .expect("it is written");
    drop((etcd, store));
    assert!(refusal(&hosts, 'a', &first).contains("was not stopped cleanly"));

    let mut etcd = start_etcd(&hosts, &program, 'a', &first);
    let (revision, then) = contents(&*hosts.connect('a').await, 0).await;
    let mut save = hosts.shell('a', &document::command(BACKUP, "coracle ctl snapshot save"));
    assert!(
        save.env("ETCDCTL_ENDPOINTS", hosts.endpoint('a')).status().expect("it runs").success()
    );
    etcd.end(Signal::SIGTERM);
    hosts.wipe('a');
    // Members that etcd's tool and ours have restored find each other.
    let restore = document::command(BACKUP, "coracle ctl snapshot restore");
    for (name, tool) in [('a', &*restorer), ('b', "coracle ctl")] {
        let file = hosts.file('a', "backup.db").display().to_string();
        hosts.run_ok(name, &restore.replace("coracle ctl", tool).replace("backup.db", &file));
    }
    let _members = hosts.start_all(&['a', 'b'], &document::command(BACKUP, "coracle store"));
    assert_eq!(contents(&*hosts.connect('a').await, 0).await, (revision, then));
}
