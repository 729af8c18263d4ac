//! Tests of a log whose entries leave memory.

use std::collections::BTreeMap;
use std::path::Path;

use futures::{FutureExt, TryStreamExt};
use openraft::EntryPayload;
use openraft::storage::{RaftLogReader, RaftLogStorage};
use tokio::sync::watch;

use super::log::{LogStore, READ_BYTES};
use super::types::*;
use crate::disk::OsDisk;
use crate::wal::{self, Wal};

const SHARE: usize = 50_000;

/// Opens the log in `dir`. Also returns the number of entries that recovery has left in memory.
fn open(dir: &Path) -> (LogStore, Wal, usize) {
    let options = wal::Options {
        disk: OsDisk::shared(),
        segment_bytes: 256 << 10,
        memory_bytes: SHARE,
        fsync: true,
        mark: dir.join("wal.synced"),
        failed: watch::Sender::new(None),
    };
    std::fs::create_dir_all(dir.join("wal")).expect("the directory is created");
    let recovered = wal::recover(&dir.join("wal"), options).expect("the log is readable");
    let in_memory = recovered.log.entries.len();
    (LogStore::recovered(recovered.log, recovered.wal.clone()), recovered.wal, in_memory)
}

/// An entry of 10 kB whose content tells its term and index.
fn entry(term: u64, index: u64) -> Entry {
    let command = [term as u8, index as u8].repeat(5000);
    Entry { log_id: log_id(term, index), payload: EntryPayload::Normal(Proposal(command.into())) }
}

async fn append(log: &LogStore, entries: &[Entry]) {
    for entry in entries {
        log.append_durably(entry.clone()).await.expect("the entry is written");
    }
}

/// Reads everything as the state machine does, which lets the entries leave memory.
async fn apply(log: &mut LogStore) -> std::io::Result<Vec<Entry>> {
    log.to_apply(0..u64::MAX).try_collect().await
}

#[tokio::test]
async fn evicted_entries_are_read_back_through_truncations_purges_and_restarts() {
    let dir = crate::scratch::in_memory();
    let (mut log, wal, _) = open(dir.path());
    let mut model: Vec<Entry> = (0..150).map(|index| entry(1 + index / 50, index)).collect();
    let membership = Membership::from(BTreeMap::from([(7, MemberNode::default())]));
    model[30].payload = EntryPayload::Membership(membership.clone());
    append(&log, &model).await;
    assert!(apply(&mut log).await.expect("it is read") == model);

    // Within a run, and continued once in the same term and then in another.
    log.truncate_after(Some(log_id(3, 120))).await.expect("it is truncated");
    assert_eq!(log.last_membership(), (Some(log_id(3, 120)), Some(membership.clone())));
    model.truncate(121);
    model.push(Entry { log_id: log_id(3, 121), payload: EntryPayload::Blank });
    model.extend((122..140).map(|index| entry(4, index)));
    append(&log, &model[121..]).await;
    assert!(apply(&mut log).await.expect("it is read") == model);
    log.purge(log_id(1, 27)).await.expect("it is purged");
    model.drain(..28);
    assert!(apply(&mut log).await.expect("it is read") == model);
    wal.stop().await;

    let (mut log, wal, in_memory) = open(dir.path());
    assert_eq!(in_memory, 4, "as many as fit into the share");
    assert!(log.try_get_log_entries(..).await.expect("it is read") == model);
    assert!(log.try_get_log_entries(33..=35).await.expect("it is read") == model[5..8]);
    let sent = log.limited_get_log_entries(28, 140).await.expect("it is read");
    assert!(model.starts_with(&sent));
    assert!((100..=READ_BYTES / 10_000 + 8).contains(&sent.len()), "{}", sent.len());
    let ends = log.get_key_log_ids(log_id(1, 28)..=log_id(4, 139)).await.expect("they are known");
    assert_eq!(ends, [log_id(1, 49), log_id(2, 99), log_id(3, 121), log_id(4, 139)]);
    assert_eq!(log.last_membership(), (Some(log_id(4, 139)), Some(membership)));
    assert!(log.may_have_held(&log_id(2, 60)) && !log.may_have_held(&log_id(3, 125)));
    assert_eq!(log.surplus(50, usize::MAX), Some(89));
    assert_eq!(log.surplus(500, usize::MAX), None);
    let by_bytes = log.surplus(500, 500_000).expect("the log is larger");
    // A whole run of seven may go, and the one that was cut counts with its truncated entries.
    assert!((88..=89 + 2 * 7).contains(&by_bytes), "{by_bytes}");
    wal.stop().await;
}

#[tokio::test]
async fn only_a_leader_keeps_applied_entries_and_damage_to_the_others_is_named() {
    let dir = crate::scratch::in_memory();
    let (mut log, wal, _) = open(dir.path());
    let model: Vec<Entry> = (0..20).map(|index| entry(1, index)).collect();
    append(&log, &model).await;
    log.limited_get_log_entries(0, 1).await.expect("it is read for another member");
    apply(&mut log).await.expect("it is read");
    let segment = dir.path().join("wal/0000000000000001.wal");
    std::fs::write(&segment, vec![1; 256 << 10]).expect("the segment is overwritten");
    assert!(log.try_get_log_entries(16..).await.expect("they are in memory") == model[16..]);
    let error = log.try_get_log_entries(15..).await.expect_err("it is not in memory").to_string();
    assert!(error.contains("0000000000000001.wal at offset"), "{error}");

    log.save_vote(&Vote::new(2, 9)).await.expect("the vote is written");
    let last: Vec<Entry> = log.to_apply(19..u64::MAX).try_collect().await.expect("in memory");
    assert!(last == model[19..]);
    assert!(log.try_get_log_entries(19..).await.is_err(), "a follower keeps no applied entry");
    wal.stop().await;
}

#[tokio::test]
async fn a_term_that_goes_on_after_a_truncation_is_read_without_the_truncated_entries() {
    let dir = crate::scratch::in_memory();
    let (mut log, wal, _) = open(dir.path());
    append(&log, &[entry(1, 0), entry(2, 1)]).await;
    log.truncate_after(Some(log_id(1, 0))).await.expect("it is truncated");
    let model: Vec<Entry> = (0..12).map(|index| entry(1, index)).collect();
    append(&log, &model[1..]).await;
    apply(&mut log).await.expect("it is read");
    assert!(log.try_get_log_entries(..).await.expect("it is read from the WAL") == model);
    wal.stop().await;

    let (mut log, wal, _) = open(dir.path());
    assert!(log.try_get_log_entries(..).await.expect("it is read after a restart") == model);
    wal.stop().await;
}

#[tokio::test]
async fn replication_gets_no_result_without_the_first_entry_that_it_asks_for() {
    let mut log = LogStore::default();
    append(&log, &[entry(1, 0), entry(1, 1), entry(1, 2)]).await;
    log.purge(log_id(1, 0)).await.expect("it is purged");
    log.truncate_after(Some(log_id(1, 1))).await.expect("it is truncated");
    for (start, end, returns) in [(0, 1, false), (0, 2, false), (2, 3, false), (1, 3, true)] {
        let read = log.limited_get_log_entries(start, end).now_or_never();
        assert_eq!(read.is_some(), returns, "{start}..{end}");
    }
}
