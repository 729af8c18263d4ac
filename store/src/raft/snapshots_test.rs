//! Tests of which snapshot is the current one.

use std::path::{Path, PathBuf};

use openraft::storage::{RaftSnapshotBuilder, RaftStateMachine};

use super::machine::StateMachine;
use super::suite_test::published;
use super::types::{SnapshotMeta, log_id};
use crate::Store;
use crate::mvcc::Identity;
use crate::peer::memory::Memory;
use crate::peer::testing::{TestCluster, Transport, until};
use crate::snapshot::{self, Image, SnapshotDir};
use crate::testing::put;

fn files(dir: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(dir).expect("the directory is listed");
    entries.map(|entry| entry.expect("it is listed").path()).collect()
}

#[tokio::test]
async fn a_snapshot_that_ends_after_a_newer_one_is_dropped() {
    let dir = crate::scratch::in_memory();
    let home = SnapshotDir::new(dir.path().to_owned());
    let at = |index| SnapshotMeta { last_log_id: Some(log_id(1, index)), ..Default::default() };
    let image = || Image::Memory(Box::default());
    for mut machine in [
        StateMachine::in_memory(Identity::default(), published()),
        StateMachine::on_disk(Identity::default(), published(), home, None),
    ] {
        machine.install_snapshot(&at(5), image()).await.expect("it is installed");
        let mut older = machine.get_snapshot_builder().await;
        machine.install_snapshot(&at(9), image()).await.expect("it is installed");
        older.build_snapshot().await.expect("it is built");
        let current = machine.get_current_snapshot().await.expect("it is known");
        assert_eq!(current.map(|current| current.meta), Some(at(9)));
    }
    assert_eq!(files(dir.path()), [dir.path().join("0000000000000009.snap")]);
}

#[tokio::test(start_paused = true)]
async fn a_leader_replaces_a_damaged_or_missing_snapshot() {
    for (is_missing, writes_after) in [(false, false), (true, false), (false, true)] {
        let mut cluster = TestCluster::start(3, Transport::Memory(Memory::default()), true).await;
        let follower = cluster.follower().await;
        cluster.stop(follower).await;
        let leader = cluster.store(cluster.leader().await).clone();
        leader.put(put("a", "1")).await.expect("a put is accepted");
        leader.defragment().await.expect("a snapshot replaces the log");
        let dir = leader.snapshot_dir().expect("the member has files");
        let file = files(&dir).remove(0);
        let mut bytes = std::fs::read(&file).expect("it is readable");
        bytes[100] ^= 1;
        match is_missing {
            true => std::fs::remove_file(&file).expect("it is removed"),
            false => std::fs::write(&file, bytes).expect("it is written"),
        }
        if writes_after {
            leader.put(put("b", "2")).await.expect("a put is accepted");
        }
        cluster.open(follower).await.expect("the member opens");
        let is_level = || cluster.store(follower).current_revision() == leader.current_revision();
        until("the follower catches up", is_level).await;
        assert!(snapshot::check(&files(&dir)[0]).is_ok());
        cluster.stop_all().await;
    }
}
