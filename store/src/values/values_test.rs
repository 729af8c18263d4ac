//! Tests of the value file, alone and in a member.

use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::memory::Budget;
use bytes::Bytes;

use super::Values;
use crate::peer::testing::until;
use crate::scratch::in_memory;
use crate::*;

const BUDGET: Budget = Budget::from_bytes(1 << 20);

fn open(dir: &Path) -> Values {
    Values::open(&dir.join("values"), BUDGET, None)
}

fn value(number: usize, length: usize) -> Bytes {
    Bytes::from(format!("<{number:06}>").repeat(length.div_ceil(8))).slice(..length)
}

fn kept(values: &Values, count: usize, length: usize) -> Vec<Bytes> {
    let mut all: Vec<_> = (0..count).map(|number| value(number, length)).collect();
    values.keep(&mut all);
    all
}

fn has(path: &Path, number: usize) -> bool {
    let content = std::fs::read(path).expect("the file is readable");
    content.windows(8).any(|window| *window == *value(number, 8))
}

fn damage(path: &Path, offset: u64) {
    let file = std::fs::File::options().write(true).open(path).expect("the file opens");
    file.write_all_at(b"!", offset).expect("the file is written");
}

#[test]
fn no_kept_value_pins_the_buffer_that_it_came_in() {
    let dir = in_memory();
    let values = open(dir.path());
    let buffer = value(7, 400_000);
    let ranges = [0..0, 0..255, 1..257, 9..100_000, 5..300_000, 3..900];
    let mut all = ranges.clone().map(|range| buffer.slice(range));
    values.keep(&mut all);
    assert!(buffer.is_unique());
    assert_eq!(all, ranges.map(|range| buffer.slice(range)));
    let placed = all.map(|value| values.place_of(&value).is_some());
    assert_eq!(placed, [false, false, true, true, true, true]);
}

#[tokio::test]
async fn freed_space_is_given_back_and_reused_around_values_that_stay() {
    let dir = in_memory();
    let values = open(dir.path());
    let mut staying = Vec::new();
    for _ in 0..5 {
        staying.extend(kept(&values, 4000, 1000).into_iter().enumerate().step_by(500));
        until("a small file", || values.usage().disk_bytes < 500_000).await;
    }
    assert!(dir.path().join("values").metadata().expect("it is there").len() < 10 << 20);
    assert!(staying.iter().all(|(number, held)| *held == value(*number, 1000)));
}

/// Resident bytes of the files in `dir`.
#[cfg(target_os = "linux")]
fn resident_in(dir: &Path) -> u64 {
    let maps = std::fs::read_to_string("/proc/self/smaps").expect("mappings are listed");
    let ours = maps.split(dir.to_str().expect("it is text")).skip(1);
    ours.filter_map(|rest| base::memory::meminfo(rest, "Rss")).sum()
}

#[cfg(target_os = "linux")]
#[tokio::test]
#[expect(clippy::await_holding_lock, reason = "only a thread of the store waits for it")]
async fn the_share_holds_while_blocks_are_given_back() {
    let dir = in_memory();
    let values = open(dir.path());
    let all = kept(&values, 64, 1 << 20);
    let _stalled = values.file.as_ref().expect("the file is open").stall_clearing();
    drop(kept(&values, 8, 1 << 20));
    for _ in 0..3 {
        assert!(all.iter().enumerate().all(|(number, held)| *held == value(number, 1 << 20)));
        values.note_use();
        until("fewer resident pages", || resident_in(dir.path()) < 32 << 20).await;
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn pages_beyond_the_share_leave_the_resident_set() {
    let dir = in_memory();
    let values = open(dir.path());
    let all = kept(&values, 64, 1 << 20);
    let resident = || resident_in(dir.path());
    assert_eq!(resident(), 0, "writing maps nothing");
    values.verify(all.iter()).expect("they are whole");
    assert_eq!(resident(), 0, "checking maps nothing");
    for _ in 0..2 {
        assert!(all.iter().enumerate().all(|(number, held)| *held == value(number, 1 << 20)));
        values.note_use();
        // Far above the share: the mappings of other tests in this process blur the measurement.
        until("fewer resident pages", || resident() < 32 << 20).await;
    }
}

#[test]
fn a_reader_copies_values_in_any_order_and_refuses_only_the_damaged() {
    let dir = in_memory();
    let values = open(dir.path());
    let length = |number: usize| [10, 256, 1000, 5000, 300_000, 700][number % 6];
    let mut all: Vec<_> = (0..60).map(|number| value(number, length(number))).collect();
    values.keep(&mut all);
    let damaged = 32;
    let place = values.place_of(&all[damaged]).expect("it is in the file");
    damage(&dir.path().join("values"), place.end() - 1);
    for step in [1, 7, 59] {
        let mut reader = values.reader();
        for number in (0..120).map(|turn| turn * step % 60) {
            let mut out = b"before".to_vec();
            let outcome = reader.append(&mut out, &all[number]);
            assert_eq!(outcome.is_err(), number == damaged, "{number} by {step}");
            if outcome.is_ok() {
                assert!(out == [&b"before"[..], &value(number, length(number))].concat());
            }
        }
    }
    #[cfg(target_os = "linux")]
    assert_eq!(resident_in(dir.path()), 0, "reading maps nothing");
}

#[test]
fn a_file_is_left_to_the_holders_of_its_values() {
    let dir = in_memory();
    let earlier = kept(&open(dir.path()), 10, 1000);
    let values = open(dir.path());
    values.free_the_rest();
    let _later = kept(&values, 10, 700);
    assert!(earlier.iter().enumerate().all(|(number, held)| *held == value(number, 1000)));
}

#[test]
fn values_stay_on_the_heap_without_a_file() {
    let dir = in_memory();
    let values = Values::temporary(&dir.path().join("missing"));
    assert_eq!(kept(&values, 1, 1000), [value(0, 1000)]);
    let values = Values::temporary(dir.path());
    assert!(values.place_of(&kept(&values, 1, 1000)[0]).is_some());
    assert_eq!(std::fs::read_dir(dir.path()).expect("it is readable").count(), 0);
}

/// A member's directory, and its value file.
struct Home {
    dir: tempfile::TempDir,
    file: PathBuf,
}

impl Home {
    fn new() -> Self {
        let dir = in_memory();
        Self { file: dir.path().join("sled/values"), dir }
    }

    async fn open(&self) -> Arc<Embedded> {
        let config = Config {
            data_dir: Some(self.dir.path().to_owned()),
            wal_segment_bytes: 1 << 20,
            write_behind: WriteBehind { least_bytes: 0, ..WriteBehind::default() },
            ..Config::default()
        };
        Embedded::open(config).await.expect("the store opens")
    }

    /// Stops the member, and waits until nothing holds its values.
    async fn stop(&self, store: Arc<Embedded>) {
        store.shutdown().await;
        drop(store);
        let file = std::fs::File::open(&self.file).expect("the file opens");
        until("the file's lock", || file.try_lock().is_ok()).await;
    }

    fn modified(&self) -> std::time::SystemTime {
        self.file.metadata().and_then(|about| about.modified()).expect("the file has a time")
    }
}

async fn put(store: &Embedded, key: &'static str, number: usize) {
    let request = PutRequest { key: key.into(), value: value(number, 1000), ..Default::default() };
    store.put(request).await.expect("a put is accepted");
}

async fn get(store: &Embedded, key: &'static str, revision: i64) -> Bytes {
    let request = RangeRequest { range: KeyRange::single(key), revision, ..Default::default() };
    store.range(request).await.expect("the key is read").kvs.remove(0).value
}

#[tokio::test]
async fn a_restart_copies_values_only_if_they_are_damaged() {
    let home = Home::new();
    let store = home.open().await;
    put(&store, "a", 1).await;
    put(&store, "a", 2).await;
    home.stop(store).await;
    for is_damaged in [false, true] {
        if is_damaged {
            damage(&home.file, 500);
        }
        let file = std::fs::File::options().write(true).open(&home.file).expect("the file opens");
        file.set_modified(std::time::UNIX_EPOCH).expect("the time is set");
        let store = home.open().await;
        assert_eq!(get(&store, "a", 2).await, value(1, 1000));
        assert_eq!(get(&store, "a", 0).await, value(2, 1000));
        assert_eq!(home.modified() != std::time::UNIX_EPOCH, is_damaged);
        home.stop(store).await;
    }
}

#[tokio::test]
async fn a_damaged_value_gets_into_no_snapshot() {
    let home = Home::new();
    let store = home.open().await;
    put(&store, "a", 1).await;
    damage(&home.file, 500);
    let error = store.snapshot().await.expect_err("the backup is refused").to_string();
    assert!(error.contains("sled/values is damaged"), "{error}");
    assert!(store.failed().borrow().is_some());
    store.raft.trigger().snapshot().await.expect("Raft runs");
    let wait = store.raft.wait(None);
    // Raft may have ended, and its metrics with it.
    drop(wait.metrics(|metrics| metrics.running_state.is_err(), "the failure").await);
    store.shutdown().await;

    let store = home.open().await;
    assert_eq!(get(&store, "a", 0).await, value(1, 1000));
    store.shutdown().await;
}

#[tokio::test]
async fn defragmentation_erases_compacted_values_even_if_they_are_held() {
    let home = Home::new();
    let store = home.open().await;
    for (key, number) in [("before", 1), ("a", 2), ("after", 3), ("a", 4)] {
        put(&store, key, number).await;
    }
    store.compact(store.current_revision()).await.expect("the store compacts");
    assert!(has(&home.file, 2));
    store.defragment().await.expect("the store is defragmented");
    assert_eq!([1, 2, 3, 4].map(|number| has(&home.file, number)), [true, false, true, true]);

    let held = get(&store, "a", 0).await;
    put(&store, "a", 5).await;
    store.compact(store.current_revision()).await.expect("the store compacts");
    store.defragment().await.expect("the store is defragmented");
    assert!(!home.file.exists());
    assert_eq!(held, value(4, 1000));
    put(&store, "b", 6).await;
    store.shutdown().await;

    let store = home.open().await;
    for (key, number) in [("before", 1), ("a", 5), ("b", 6)] {
        assert_eq!(get(&store, key, 0).await, value(number, 1000));
    }
    assert!(!has(&home.file, 4));
    store.shutdown().await;
}
