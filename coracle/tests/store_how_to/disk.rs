//! Full disks.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use store::remote::Remote;
use store::{DeleteRangeRequest, KeyRange, PutRequest, Store};
use tests::Process;

use super::document;
use super::hosts::Hosts;
use super::load::contents;
use crate::member::until;

const FULL: &str = "The disk or the quota is full";
/// Room for the reserve and a few segments of the log.
const SMALL: &str = "size=100m";
const LARGE: &str = "size=600m";
const VALUE_BYTES: usize = 1 << 20;
/// More values than fit on the small disk.
const TRIES: usize = 400;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const TIMEOUT: Duration = Duration::from_secs(60);

/// A tmpfs mounted at a path. Unmounted when dropped.
struct Disk(PathBuf);

fn run(program: &str, arguments: &[&str], path: &Path) -> bool {
    let status = Command::new(program).args(arguments).arg(path).status();
    status.expect("it runs").success()
}

impl Disk {
    fn small(place: PathBuf) -> Self {
        tests::require_root();
        std::fs::create_dir_all(&place).expect("made");
        let mounted = run("mount", &["-t", "tmpfs", "-o", SMALL, "tmpfs"], &place);
        assert!(mounted, "a small disk is mounted");
        Self(place)
    }

    /// Takes the last byte, as another program would.
    fn take_the_rest(&self) {
        let mut filler = std::fs::File::create(self.0.join("filler")).expect("made");
        let error = std::io::copy(&mut std::io::repeat(1), &mut filler).expect_err("it has an end");
        assert_eq!(error.kind(), std::io::ErrorKind::StorageFull);
    }

    fn make_room(&self) {
        assert!(run("mount", &["-o", &format!("remount,{LARGE}")], &self.0));
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        run("umount", &["--lazy"], &self.0);
    }
}

fn put(key: &str, bytes: usize) -> PutRequest {
    PutRequest { key: key.to_owned().into(), value: vec![1; bytes].into(), ..PutRequest::default() }
}

/// Puts large values until one is refused for lack of space; returns the number acknowledged.
async fn fill(store: &Remote) -> usize {
    for number in 0..TRIES {
        if let Err(error) = store.put(put(&format!("{number:03}"), VALUE_BYTES)).await {
            assert_eq!(error, store::Error::NoSpace);
            return number;
        }
    }
    panic!("the disk never was full");
}

/// Deletes the first value and compacts, which a full disk allows.
async fn delete_and_compact(store: &Remote) {
    let first = DeleteRangeRequest { range: KeyRange::single("000"), prev_kv: false };
    let deleted = store.delete_range(first).await.expect("a delete needs no space");
    assert_eq!(deleted.deleted, 1);
    store.compact(deleted.header.revision).await.expect("a compaction needs no space");
}

/// Waits until a put is accepted.
async fn put_when_there_is_room(store: &Remote) {
    let putting = async {
        while let Err(error) = store.put(put("after", 1)).await {
            assert_eq!(error, store::Error::NoSpace);
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    tokio::time::timeout(TIMEOUT, putting).await.expect("the alarm clears");
}

/// Waits until the member has named its full disk.
fn wait_disk_full(member: &Process, hosts: &Hosts) {
    let line = format!("the disk of {}/member/coracle is full", hosts.data('a').display());
    until("the report of the full disk", || member.log().contains(&line).then_some(()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn a_member_on_a_full_disk_is_read_only_and_starts_again() {
    let hosts = Hosts::new();
    let disk = Disk::small(hosts.data('a'));
    let first = document::first_start();
    let (before, after) = first.split_once(",b=").expect("it has others");
    let (_, after) = after.split_once(' ').expect("more follows");
    let mut members = hosts.start_all(&['a'], &format!("{before} {after}"));
    let acknowledged = fill(&*hosts.connect('a').await).await;
    wait_disk_full(&members[0], &hosts);
    assert_eq!(members[0].ended(), None, "{}", members[0].log());
    members[0].end(Signal::SIGKILL);
    disk.take_the_rest();
    let _again = hosts.start_all(&['a'], &document::command(FULL, "coracle store"));
    let store = hosts.connect('a').await;
    assert_eq!(contents(&store, 0).await.1.len(), acknowledged);
    delete_and_compact(&store).await;
    disk.make_room();
    put_when_there_is_room(&store).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn one_full_disk_makes_all_members_read_only_until_there_is_room() {
    let hosts = Hosts::new();
    let disk = Disk::small(hosts.data('a'));
    let mut members = hosts.start_all(&['a', 'b', 'c'], &document::first_start());
    let store = hosts.connect('b').await;
    let acknowledged = fill(&store).await;
    wait_disk_full(&members[0], &hosts);
    delete_and_compact(&store).await;
    disk.make_room();
    put_when_there_is_room(&store).await;
    assert_eq!(members[0].ended(), None, "{}", members[0].log());
    let (_, there) = contents(&*hosts.connect('a').await, 0).await;
    assert!(there.len() == acknowledged && there.contains_key("after"), "{acknowledged}");
}
