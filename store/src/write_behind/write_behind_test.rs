//! Tests of the write-behind database: its content after each step, and its handling of errors.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use base::memory::Budget;

use super::checkpoint::Database;
use super::engine::{Engine, Entry, Op};
use super::mailbox::{Mail, Mailbox, View};
use super::start::read_database;
use crate::command::Command;
use crate::mvcc::{Identity, Machine, State};
use crate::raft::types::{StoredMembership, log_id};
use crate::snapshot::Meta;
use crate::values::Values;
use crate::*;

pub(super) const IDENTITY: Identity = Identity { cluster_id: 1, member_id: 2 };

/// An engine in memory with shared access to its content.
#[derive(Clone, Default)]
struct Shared {
    map: Arc<Mutex<BTreeMap<Vec<u8>, Vec<u8>>>>,
    /// The batches that were written.
    batches: Arc<Mutex<Vec<Vec<Op>>>>,
}

impl Shared {
    fn update(&self, database: &mut Database, view: &View, opening_bytes: usize) -> Vec<Vec<Op>> {
        database.write(view, opening_bytes, || Ok(self.clone())).expect("the engine works");
        std::mem::take(&mut *self.batches.lock().expect("not poisoned"))
    }

    fn read(&self, values: &Values) -> io::Result<Option<(Meta, State)>> {
        read_database(self, IDENTITY, values, &|_| true)
    }
}

impl Engine for Shared {
    fn write(&mut self, batch: Vec<Op>) -> io::Result<()> {
        self.batches.lock().expect("not poisoned").push(batch.clone());
        let mut map = self.map.lock().expect("not poisoned");
        for op in batch {
            match op {
                Op::Put(key, value) => drop(map.insert(key, value)),
                Op::Remove(key) => drop(map.remove(&key)),
            }
        }
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        Ok(self.map.lock().expect("not poisoned").get(key).cloned())
    }

    fn scan(&self, from: &[u8], to: &[u8], limit: usize) -> io::Result<Vec<Entry>> {
        let map = self.map.lock().expect("not poisoned");
        let range = map.range(from.to_vec()..to.to_vec());
        Ok(range.take(limit).map(|(key, value)| (key.clone(), value.clone())).collect())
    }
}

fn database(values: &Values) -> Database {
    Database::new(PathBuf::from("unused"), IDENTITY, values.clone())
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

/// An engine on a failing disk. Like sled, it blocks when dropped after that.
struct Broken {
    map: Shared,
    takes_writes: bool,
}

impl Engine for Broken {
    fn write(&mut self, batch: Vec<Op>) -> io::Result<()> {
        match self.takes_writes {
            true => self.map.write(batch),
            false => self.flush(),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Err(io::Error::other("the disk fails"))
    }

    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        self.map.get(key)
    }

    fn scan(&self, from: &[u8], to: &[u8], limit: usize) -> io::Result<Vec<Entry>> {
        self.map.scan(from, to, limit)
    }
}

impl Drop for Broken {
    fn drop(&mut self) {
        std::process::abort();
    }
}

#[test]
fn a_failed_engine_is_not_dropped() {
    let machine = Machine::new(IDENTITY, State::default());
    for takes_writes in [true, false] {
        let open = || Ok(Broken { map: Shared::default(), takes_writes });
        assert!(database(&Values::default()).write(&view(&machine, 1), usize::MAX, open).is_err());
    }
}

/// A machine with `count` keys.
fn filled(count: usize) -> Machine {
    let mut machine = Machine::new(IDENTITY, State::default());
    for index in 0..count {
        drop(machine.apply(1, put(format!("key{index}"), "x".into(), 0)));
    }
    machine
}

fn compact(machine: &mut Machine) {
    drop(machine.apply(1, Command::Compact { revision: machine.state().revision }));
}

#[test]
fn a_checkpoint_writes_what_has_changed_even_beyond_a_compaction() {
    let (engine, mut database) = (Shared::default(), database(&Values::default()));
    let mut machine = filled(1000);
    compact(&mut machine);
    engine.update(&mut database, &view(&machine, 1), usize::MAX);
    for _ in 0..50 {
        drop(machine.apply(1, put("key7".into(), "y".into(), 0)));
    }
    compact(&mut machine);
    // The key, the changes of the old and of the new compact revision, and the position.
    assert_eq!(engine.update(&mut database, &view(&machine, 2), usize::MAX).concat().len(), 4);
}

#[test]
fn a_part_of_a_checkpoint_is_not_taken_for_a_state() {
    let values = Values::default();
    let (engine, mut database) = (Shared::default(), database(&values));
    let mut machine = filled(100);
    let mut crashed = Shared::default();
    let first = engine.update(&mut database, &view(&machine, 1), usize::MAX);
    crashed.write(first.concat()).expect("the engine works");
    compact(&mut machine);
    let batches = engine.update(&mut database, &view(&machine, 2), 4096);
    let count = batches.len();
    assert!(count > 2, "{count}");
    for (at, batch) in batches.into_iter().enumerate() {
        crashed.write(batch).expect("the engine works");
        assert_eq!(crashed.read(&values).expect("it is readable").is_some(), at + 1 == count);
    }
}

#[test]
fn checkpoints_follow_the_volume_of_changes_and_snapshots() {
    let tuning = WriteBehind { checkpoint_bytes: 1 << 20, least_bytes: 10_000 };
    let cases = [
        // bytes of a put, required index, due, written at a stop
        (100, 0, false, false),
        (100, 1, false, false),
        (100, 2, true, true),
        (100, 3, false, false),
        (20_000, 0, false, true),
        (1 << 20, 0, true, true),
    ];
    for (bytes, required, is_due, is_written) in cases {
        let mut machine = filled(100);
        let mailbox = Mailbox::new(tuning, Some((1, machine.state())));
        drop(machine.apply(1, put("key".into(), "x".repeat(bytes), 0)));
        mailbox.put(view(&machine, 2));
        mailbox.require(required);
        assert_eq!(mailbox.is_due(), is_due, "{bytes} {required}");
        mailbox.close();
        assert_eq!(matches!(mailbox.wait(), Mail::Closed(Some(_))), is_written, "{bytes}");
    }
}

#[test]
fn the_database_follows_the_state() {
    let dir = crate::scratch::in_memory();
    let values = Values::open(&dir.path().join("values"), Budget::from_bytes(0), None);
    let (engine, mut database) = (Shared::default(), database(&values));
    let mut machine = Machine::new(IDENTITY, State::default());
    let apply = |machine: &mut Machine, index: u64| {
        let step = index as i64;
        let mut command = match index % 17 {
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
        values.keep_puts([&mut command]);
        drop(machine.apply(1, command));
    };
    for index in 1..400 {
        apply(&mut machine, index);
        // Some views contain several commands, as under load.
        if index % 5 == 0 || index > 300 {
            engine.update(&mut database, &view(&machine, index), usize::MAX);
            let (meta, state) = engine.read(&values).expect("it is readable").expect("it is there");
            assert_eq!(meta.last_log, Some((1, index)));
            assert_eq!(contents(&state), contents(machine.state()), "after {index}");
        }
    }
    let of_another = Identity { member_id: 3, ..IDENTITY };
    let found = read_database(&engine, of_another, &values, &|_| true);
    assert!(found.expect("it is readable").is_none());
}

#[test]
fn equal_values_in_other_places_are_recorded_anew() {
    let dir = crate::scratch::in_memory();
    let values = Values::open(&dir.path().join("values"), Budget::from_bytes(0), None);
    let (engine, mut database) = (Shared::default(), database(&values));
    // The second state stands for an installed snapshot.
    for index in 1..3 {
        let mut machine = Machine::new(IDENTITY, State::default());
        let mut command = put("key".into(), "x".repeat(1000), 0);
        values.keep_puts([&mut command]);
        drop(machine.apply(1, command));
        compact(&mut machine);
        engine.update(&mut database, &view(&machine, index), usize::MAX);
        let (_, state) = engine.read(&values).expect("it is readable").expect("it is there");
        assert_eq!(values.places_of(state.values()), values.places_of(machine.state().values()));
    }
}

#[test]
fn a_database_with_a_gap_is_rejected() {
    let (engine, values) = (Shared::default(), Values::default());
    engine.update(&mut database(&values), &view(&filled(9), 9), usize::MAX);
    let whole = engine.map.lock().expect("not poisoned").clone();
    assert!(engine.read(&values).is_ok());
    for missing in whole.keys().filter(|key| *key != b"m") {
        let mut damaged = whole.clone();
        damaged.remove(missing);
        *engine.map.lock().expect("not poisoned") = damaged;
        assert!(engine.read(&values).is_err(), "without {missing:?}");
    }
}

async fn open_store(dir: &std::path::Path) -> Arc<Embedded> {
    // A stop writes the database, however little there is to replay.
    let write_behind = WriteBehind { least_bytes: 0, ..WriteBehind::default() };
    let config = Config { data_dir: Some(dir.to_owned()), write_behind, ..Config::default() };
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
    let dir = crate::scratch::in_memory();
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

pub(super) fn walk(dir: &std::path::Path) -> Vec<PathBuf> {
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
    let dir = crate::scratch::in_memory();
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

fn copy(from: &std::path::Path, to: &std::path::Path) {
    std::fs::create_dir(to).expect("the directory is created");
    for file in walk(from) {
        let name = file.file_name().expect("a file has a name");
        std::fs::copy(&file, to.join(name)).expect("the file is copied");
    }
}
