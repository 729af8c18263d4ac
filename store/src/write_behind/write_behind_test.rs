//! Tests of the write-behind database: its content after each step, and its handling of errors.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::checkpoint::Database;
use super::layout::{META, Position};
use super::mailbox::{Mail, Mailbox, View};
use super::start::read_database;
use super::thread::Writer;
use super::{engine, plan};
use crate::command::Command;
use crate::mvcc::{Identity, Machine, State};
use crate::peer::testing::until;
use crate::raft::types::{StoredMembership, log_id};
use crate::scratch::in_memory;
use crate::values::Values;
use crate::*;

pub(super) const IDENTITY: Identity = Identity { cluster_id: 1, member_id: 2 };

fn database(dir: &Path) -> Database {
    Database::new(dir.to_owned(), IDENTITY, Values::default())
}

/// The log index and the state that a start finds in `dir`.
pub(super) fn reopened(dir: &Path) -> Option<(u64, State)> {
    database(dir).read(|_| true).map(|(meta, state)| (meta.log_index(), state))
}

/// The batches of a checkpoint.
fn batches(old: &State, new: &State, bytes: usize) -> Vec<Vec<plan::Op>> {
    let mut all = Vec::new();
    let last = plan::batches(old, Vec::new(), new, bytes, |batch| {
        all.push(batch);
        Ok(())
    });
    all.push(last.expect("no commit fails"));
    all
}

pub(super) fn view(machine: &Machine, index: u64) -> View {
    View {
        applied: log_id(1, index),
        membership: Arc::new(StoredMembership::default()),
        state: machine.state().clone(),
    }
}

pub(super) fn put(key: String, value: String, lease: i64) -> Command {
    let (key, value) = (key.into(), value.into());
    Command::Put(PutRequest { key, value, lease, ..PutRequest::default() })
}

/// Everything that can be read from a state.
pub(super) fn contents(state: &State) -> impl PartialEq + std::fmt::Debug + use<> {
    let everything = KeyRange::prefix("");
    let first = state.compacted.max(1);
    let ranges: Vec<Vec<KeyValue>> = (first..=state.revision)
        .map(|revision| state.at(&everything, revision).cloned().collect())
        .collect();
    let changes: Vec<(i64, Vec<Event>)> = state
        .changes_from(first)
        .map(|(revision, changes)| (revision, changes.events.iter().cloned().collect()))
        .collect();
    let leases: Vec<_> = state.leases().map(|(id, lease)| (id, lease.as_ref().clone())).collect();
    (state.revision, state.compacted, ranges, changes, leases)
}

/// A machine with `count` keys.
pub(super) fn filled(count: usize) -> Machine {
    let mut machine = Machine::new(IDENTITY, State::default());
    for index in 0..count {
        drop(machine.apply(1, put(format!("key{index}"), "x".into(), 0)));
    }
    machine
}

pub(super) fn compact(machine: &mut Machine) {
    drop(machine.apply(1, Command::Compact { revision: machine.state().revision }));
}

fn overwrite(machine: &mut Machine, times: usize) {
    for _ in 0..times {
        drop(machine.apply(1, put("key7".into(), "y".into(), 0)));
    }
}

#[test]
fn a_checkpoint_writes_what_has_changed_even_beyond_a_compaction() {
    let mut machine = filled(1000);
    compact(&mut machine);
    let old = machine.state().clone();
    overwrite(&mut machine, 50);
    assert_eq!(batches(&old, machine.state(), usize::MAX).concat().len(), 50);
    compact(&mut machine);
    // The key, and the changes of the old and of the new compact revision.
    assert_eq!(batches(&old, machine.state(), usize::MAX).concat().len(), 3);
}

#[test]
fn equal_values_of_an_installed_snapshot_are_recorded_anew() {
    let [old, new] = [filled(3), filled(3)].map(|mut machine| {
        compact(&mut machine);
        machine.state().clone()
    });
    assert_eq!(batches(&old, &new, usize::MAX).concat().len(), 4);
}

#[test]
fn interrupted_appends_leave_the_last_state() {
    let (home, mut machine) = (in_memory(), filled(10));
    let (dir, first) = (home.path().join("index"), view(&machine, 1));
    let mut killed = database(&dir);
    killed.checkpoint(&first).expect("sled works");
    overwrite(&mut machine, 100);
    for batch in batches(&first.state, machine.state(), 4096) {
        killed.commit(batch, None).expect("sled works");
    }
    let mut next = database(&dir);
    let (_, state) = next.read(|_| true).expect("the database is usable");
    assert_eq!(contents(&state), contents(&first.state));

    // No later record replaces those that were left.
    compact(&mut machine);
    next.checkpoint(&view(&machine, 2)).expect("sled works");
    let (_, state) = reopened(&dir).expect("the database is usable");
    assert_eq!(contents(&state), contents(machine.state()));
    assert!(state.is_swept());
}

#[test]
fn a_part_of_a_compaction_is_not_taken_for_a_state() {
    let (home, mut machine) = (in_memory(), filled(100));
    let (dir, first) = (home.path().join("index"), view(&machine, 1));
    let mut killed = database(&dir);
    killed.checkpoint(&first).expect("sled works");
    compact(&mut machine);
    let part = batches(&first.state, machine.state(), 4096).remove(0);
    killed.commit(part, None).expect("sled works");
    assert!(engine::read(&dir, |tree| tree.get(META)).expect("sled works").is_none());
}

#[test]
fn trimmed_revisions_leave_no_leaves_behind() {
    let (home, mut machine) = (in_memory(), filled(10));
    let dir = home.path().join("index");
    let mut writer = database(&dir);
    overwrite(&mut machine, 1000);
    writer.checkpoint(&view(&machine, 1)).expect("sled works");
    compact(&mut machine);
    writer.checkpoint(&view(&machine, 2)).expect("sled works");
    let scanned = engine::read(&dir, |tree| Ok((tree.len(), tree.stats().cache.cache_misses)));
    let (records, leaves) = scanned.expect("sled works");
    assert!(leaves < 5, "{leaves} leaves for {records} records");
}

#[test]
fn an_earlier_release_can_read_the_database_and_its_own_is_rebuilt() {
    let home = in_memory();
    let dir = home.path().join("index");
    database(&dir).checkpoint(&view(&filled(9), 9)).expect("sled works");
    let rewritten = engine::write(&dir, &mut 0, |tree| {
        let position = tree.get(META)?.and_then(|record| Position::decode(&record));
        let Position { format, meta, records, .. } = position.expect("it has a position");
        assert_eq!((format, records), (2, 9));
        let earlier = serde_json::json!({ "format": format, "meta": meta, "records": records });
        tree.insert(META, earlier.to_string().into_bytes()).map(drop)
    });
    rewritten.expect("sled works");
    let read = engine::read(&dir, |tree| read_database(tree, &Values::default(), &[], |_| true));
    assert!(read.expect("it is no damage").is_none());
}

#[test]
fn checkpoints_follow_the_volume_of_changes_and_snapshots() {
    let cases = [
        // written index, bytes of the put at index 100, required index, due
        (99, 100, 0, false),
        (99, 100, 99, false),
        (99, 100, 100, true),
        (99, 100, 101, false),
        (99, 256 << 10, 0, true),
        (50, 100, 0, false),
        (49, 100, 0, true),
        (0, 100, 0, true),
    ];
    for (written, bytes, required, is_due) in cases {
        let mut machine = filled(100);
        let mailbox = Mailbox::new(WriteBehind::default(), Some((written, machine.state())));
        drop(machine.apply(1, put("key".into(), "x".repeat(bytes), 0)));
        mailbox.put(view(&machine, 100));
        mailbox.require(required);
        assert_eq!(mailbox.is_due(), is_due, "{written} {bytes} {required}");
        mailbox.close();
        assert!(matches!(mailbox.wait(Duration::ZERO), Mail::Closed(Some(_))));
    }
}

#[test]
fn an_unchanged_state_is_not_written() {
    let machine = filled(1);
    let mailbox = Mailbox::new(WriteBehind { checkpoint_bytes: 0 }, Some((1, machine.state())));
    mailbox.put(view(&machine, 1));
    assert!(!mailbox.is_due());
    mailbox.close();
    assert!(matches!(mailbox.wait(Duration::ZERO), Mail::Closed(None)));
}

#[test]
fn the_database_follows_the_state() {
    let home = in_memory();
    let dir = home.path().join("index");
    let mut writer = database(&dir);
    let mut machine = Machine::new(IDENTITY, State::default());
    let apply = |machine: &mut Machine, index: u64| {
        let step = index as i64;
        let command = match index % 17 {
            3 => Command::LeaseGrant { id: step, ttl: 50 },
            5 => put(format!("leased{}", index % 3), index.to_string(), step - 2),
            9 if index > 40 => Command::LeaseRevoke { id: step - 6 - 17 },
            11 => Command::DeleteRange(DeleteRangeRequest {
                range: KeyRange::prefix(format!("key{}", index % 4)),
                prev_kv: false,
            }),
            13 => Command::Compact { revision: machine.state().revision - 6 },
            15 => Command::Compact { revision: machine.state().revision },
            _ => {
                put(format!("key{}", index % 7), index.to_string().repeat(index as usize % 200), 0)
            }
        };
        drop(machine.apply(1, command));
    };
    for index in 1..140 {
        apply(&mut machine, index);
        // Some views contain several commands, as under load.
        if index % 7 == 0 || index > 120 {
            writer.checkpoint(&view(&machine, index)).expect("sled works");
            let (reached, state) = reopened(&dir).expect("the database is usable");
            assert_eq!((reached, contents(&state)), (index, contents(machine.state())));
        }
    }
    let of_another = Identity { member_id: 3, ..IDENTITY };
    assert!(Database::new(dir, of_another, Values::default()).read(|_| true).is_none());
}

async fn open_store(dir: &Path) -> Arc<Embedded> {
    // Small segments, so that a small file system does not count as full.
    let (data_dir, wal_segment_bytes) = (Some(dir.to_owned()), 1 << 20);
    let config = Config { data_dir, wal_segment_bytes, ..Config::default() };
    Embedded::open(config).await.expect("the store opens")
}

async fn fill(store: &Embedded, from: usize) {
    for at in from..from + 50 {
        let key = format!("key{}", at % 13).into();
        let value = format!("value{at}").into();
        store.put(PutRequest { key, value, ..PutRequest::default() }).await.expect("a put");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_starts_from_its_database_and_without_it() {
    let dir = in_memory();
    let data_dir = dir.path().join("store");
    let store = open_store(&data_dir).await;
    fill(&store, 0).await;
    let identity = store.published.identity;
    let applied = store.published.applied_index();
    let before = store.published.state.load_full();
    store.shutdown().await;
    let mut database = Database::new(data_dir.join("sled/index"), identity, Values::default());
    let (meta, state) = database.read(|_| true).expect("the database holds the state");
    assert_eq!(meta.log_index(), applied);
    assert_eq!(contents(&state), contents(&before));
    // The last release had its database one level higher.
    let former = data_dir.join("sled/slabs");
    std::fs::create_dir(&former).expect("the directory is created");

    let store = open_store(&data_dir).await;
    assert_eq!(contents(&store.published.state.load()), contents(&before));
    assert!(!former.exists());
    fill(&store, 50).await;
    let before = store.published.state.load_full();
    store.shutdown().await;
    // The log has everything without the database.
    for file in walk(&data_dir.join("sled/index")) {
        std::fs::write(file, b"garbage").expect("the file is written");
    }
    let store = open_store(&data_dir).await;
    assert_eq!(contents(&store.published.state.load()), contents(&before));
    fill(&store, 100).await;
    let before = store.published.state.load_full();
    store.shutdown().await;
    std::fs::remove_dir_all(data_dir.join("sled")).expect("the database is removed");
    let store = open_store(&data_dir).await;
    assert_eq!(contents(&store.published.state.load()), contents(&before));
    store.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_small_member_has_a_database_while_it_runs_and_after_a_defragmentation() {
    let dir = in_memory();
    let index = dir.path().join("sled/index");
    let store = open_store(dir.path()).await;
    fill(&store, 0).await;
    let flushes = &store.published.mailbox.get().expect("the thread runs").flushes;
    until("the first checkpoint", || flushes.count() > 0).await;
    store.defragment().await.expect("the store is defragmented");
    until("a new database", || engine::is_complete(&index)).await;
    store.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_checkpoint_is_repeated_without_another_write() {
    let dir = in_memory();
    let store = open_store(&dir.path().join("store")).await;
    let (parent, mailbox) =
        (dir.path().join("absent"), Arc::new(Mailbox::new(WriteBehind::default(), None)));
    let database = Database::new(parent.join("index"), IDENTITY, store.published.values.clone());
    let mut writer = Writer::new(database, Arc::clone(&mailbox));
    mailbox.put(view(&filled(1), 1));
    let Mail::Due(due) = mailbox.wait(Duration::ZERO) else { panic!("there is no other mail") };
    for _ in 0..10 {
        writer.checkpoint(&due);
        assert!(mailbox.flushes.count() == 0 && mailbox.is_due());
    }
    std::fs::create_dir(&parent).expect("the directory is created");
    writer.checkpoint(&due);
    assert!(reopened(&parent.join("index")).is_some());
    store.shutdown().await;
}

pub(super) fn walk(dir: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(dir).expect("the directory is readable");
    entries
        .flat_map(|entry| {
            let path = entry.expect("an entry").path();
            if path.is_dir() { walk(&path) } else { vec![path] }
        })
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_database_ahead_of_the_log_is_rejected() {
    let dir = in_memory();
    let data_dir = dir.path().join("store");
    let wal = data_dir.join("wal");
    let kept = dir.path().join("kept");
    let store = open_store(&data_dir).await;
    fill(&store, 0).await;
    let before = store.published.state.load_full();
    store.shutdown().await;
    copy(&wal, &kept);
    let store = open_store(&data_dir).await;
    fill(&store, 50).await;
    store.shutdown().await;
    std::fs::remove_dir_all(&wal).expect("the log is removed");
    copy(&kept, &wal);
    // It belongs to the removed log, and would have this one refused.
    std::fs::remove_file(data_dir.join("wal.synced")).expect("the mark is removed");
    let store = open_store(&data_dir).await;
    assert_eq!(contents(&store.published.state.load()), contents(&before));
    store.shutdown().await;
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir(to).expect("the directory is created");
    for file in walk(from) {
        let name = file.file_name().expect("a file has a name");
        std::fs::copy(&file, to.join(name)).expect("the file is copied");
    }
}
