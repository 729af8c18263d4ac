//! Replacing a lost member, and recovering from a lost quorum.

use super::document;
use super::hosts::Hosts;
use super::load::{Load, assert_kept, assert_whole, contents};

const LOST: &str = "A member is lost";
const QUORUM: &str = "The quorum is lost";
const NAMES: [char; 3] = ['a', 'b', 'c'];

/// Adds the member `name` by a request to the host `on`; returns its start command, with the
/// `--initial-cluster` that `member add` prints.
fn add(hosts: &Hosts, on: char, name: char) -> String {
    let command = document::command(LOST, "coracle ctl member add");
    let number = u32::from(name) - u32::from('a') + 1;
    let command = command.replace("add d", &format!("add {name}"));
    let told = hosts.run_ok(on, &command.replace("10.0.0.4", &format!("10.0.0.{number}")));
    let members = told.lines().find_map(|line| line.strip_prefix("ETCD_INITIAL_CLUSTER="));
    let members = members.expect("it is told").trim_matches('"');
    let start = document::command(LOST, "coracle store");
    let (before, after) = start.split_once("--initial-cluster ").expect("it joins");
    let (_, after) = after.trim_start().split_once(' ').expect("more follows");
    format!("{before}--initial-cluster {members} {after}")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_member_is_replaced_while_writes_go_on() {
    let hosts = Hosts::new();
    let mut members = hosts.start_all(&NAMES, &document::first_start());
    let load = Load::start(vec![hosts.connect('a').await, hosts.connect('b').await]);
    load.grow(50).await;
    drop(members.pop());
    hosts.wipe('c');
    load.grow(10).await;
    let remove = document::command(LOST, "coracle ctl member remove");
    hosts.run_ok('a', &remove.replace("8e9e05c52164694d", &hosts.id('a', 'c')));
    let start = add(&hosts, 'a', 'd');
    members.extend(hosts.start_all(&['d'], &start));
    load.grow(10).await;
    let acknowledged = load.stop().await;
    let (_, there) = contents(&*hosts.connect('d').await, 0).await;
    assert_whole(&there);
    assert_kept(&there, &acknowledged);
    let list = hosts.run_ok('d', "coracle ctl member list");
    assert_eq!(list.lines().count(), 3, "{list}");
    // With the new member, two of the three are a quorum.
    drop(members.remove(0));
    let load = Load::start(vec![hosts.connect('d').await]);
    load.grow(5).await;
    load.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_quorum_is_made_anew_around_one_member() {
    let hosts = Hosts::new();
    let members = hosts.start_all(&NAMES, &document::first_start());
    let load = Load::start(vec![hosts.connect('a').await]);
    load.grow(50).await;
    let acknowledged = load.stop().await;
    drop(members);
    hosts.wipe('b');
    hosts.wipe('c');
    let starts =
        document::command(QUORUM, "coracle store --name a --data-dir /var/lib/store --force");
    let mut forced = hosts.start_all(&['a'], &starts);
    assert_eq!(forced[0].end(nix::sys::signal::Signal::SIGTERM).code(), Some(0));
    // Started without --force-new-cluster, as from now on.
    let always = document::command(QUORUM, "coracle store --name a --data-dir /var/lib/store …");
    let mut members = hosts.start_all(&['a'], &always);
    for name in ['b', 'c'] {
        let start = add(&hosts, 'a', name);
        members.extend(hosts.start_all(&[name], &start));
    }
    let load = Load::start(vec![hosts.connect('c').await]);
    load.grow(5).await;
    load.stop().await;
    for name in NAMES {
        let (_, there) = contents(&*hosts.connect(name).await, 0).await;
        assert_whole(&there);
        assert!(there["last/0"].1 > 0);
    }
    let (_, there) = contents(&*hosts.connect('b').await, 0).await;
    assert!(there.len() >= 100, "what was there before is there: {}", acknowledged[0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_has_lost_its_disk_rejoins_without_a_command() {
    let hosts = Hosts::new();
    let mut members = hosts.start_all(&NAMES, &document::first_start());
    let load = Load::start(vec![hosts.connect('a').await, hosts.connect('b').await]);
    load.grow(50).await;
    let lost = hosts.id('a', 'c');
    drop(members.pop());
    std::fs::remove_dir_all(hosts.data('c').join("member")).expect("it was there");
    let refused = hosts.run('c', &document::first_start());
    let error = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert_eq!(refused.status.code(), Some(1), "{error}");
    assert!(error.contains("--initial-cluster-state existing"), "{error}");

    members.extend(
        hosts.start_all(&['c'], &document::command("A member has lost its disk", "coracle store")),
    );
    let acknowledged = load.stop().await;
    assert_kept(&contents(&*hosts.connect('c').await, 0).await.1, &acknowledged);
    assert_ne!(hosts.id('c', 'c'), lost);
    assert_eq!(hosts.run_ok('c', "coracle ctl member list").lines().count(), 3);
}

#[test]
fn a_store_that_was_set_aside_is_read_and_saved() {
    let hosts = Hosts::new();
    let mut members = hosts.start_all(&NAMES, &document::first_start());
    hosts.run_ok('a', &format!("coracle ctl put KEY kept --endpoints {}", hosts.endpoint('a')));
    members[0].end(nix::sys::signal::Signal::SIGTERM);
    let files = store::MemberFolder::new(&hosts.data('a')).store();
    store::set_aside::move_store(&files).expect("it is stopped");

    let command = |start: &str| document::command("An old directory returns", start);
    hosts.run_ok('a', &command("cp"));
    let _copy = hosts.start_all(&['a'], &command("coracle store"));
    assert_eq!(hosts.run_ok('a', &command("coracle ctl get")), "KEY\nkept\n");
    hosts.run_ok('a', &command("coracle ctl snapshot save"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_member_gives_a_snapshot() {
    let hosts = Hosts::new();
    let mut members = hosts.start_all(&NAMES, &document::first_start());
    let load = Load::start(vec![hosts.connect('a').await]);
    load.grow(20).await;
    load.stop().await;
    let (revision, _) = contents(&*hosts.connect('a').await, 0).await;
    members.truncate(1);
    let mut save =
        hosts.shell('a', &document::command("Backup and restore", "coracle ctl snapshot save"));
    assert!(
        save.env("ETCDCTL_ENDPOINTS", hosts.endpoint('a')).status().expect("it runs").success()
    );
    assert_eq!(
        store::snapshot::status(hosts.file('a', "backup.db")).expect("it is whole").revision,
        revision
    );
    members[0].wait_for_log("saving a snapshot without a quorum");
}
