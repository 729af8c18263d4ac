//! Tests of the value file, alone and in a member.

use std::path::Path;

use base::memory::Budget;
use bytes::Bytes;

use crate::peer::testing::until;
use crate::scratch::in_memory;
use crate::testing::values::*;
use crate::values::*;
use crate::*;

const BUDGET: Budget = Budget::from_bytes(1 << 20);

fn open(dir: &Path) -> Values {
    Values::open(&dir.join("values"), BUDGET, None)
}

fn keep(values: &Values, all: impl IntoIterator<Item = Bytes>) -> Vec<Value> {
    let mut keeper = Keeper::new(values);
    all.into_iter().map(|bytes| keeper.keep(bytes)).collect()
}

fn kept(values: &Values, count: usize, length: usize) -> Vec<Value> {
    keep(values, (0..count).map(|number| value(number, length)))
}

fn has(path: &Path, number: usize) -> bool {
    let content = std::fs::read(path).expect("the file is readable");
    content.windows(8).any(|window| *window == *value(number, 8))
}

#[test]
fn no_kept_value_pins_the_buffer_that_it_came_in() {
    let dir = in_memory();
    let values = open(dir.path());
    let buffer = value(7, 400_000);
    let ranges = [0..0, 0..255, 1..257, 9..100_000, 5..300_000, 3..900];
    let all = keep(&values, ranges.clone().map(|range| buffer.slice(range)));
    assert!(buffer.is_unique());
    assert_eq!(all, ranges.map(|range| Value::from(buffer.slice(range))));
    let placed: Vec<_> = all.iter().map(|value| place_of(value).is_some()).collect();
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
    assert!(staying.iter().all(|(number, held)| held.read() == Ok(value(*number, 1000))));
}

#[test]
fn a_reader_copies_values_in_any_order_and_refuses_only_the_damaged() {
    let dir = in_memory();
    let values = open(dir.path());
    let length = |number: usize| [10, 256, 1000, 5000, 300_000, 700][number % 6];
    let all = keep(&values, (0..60).map(|number| value(number, length(number))));
    let damaged = 32;
    let place = place_of(&all[damaged]).expect("it is in the file");
    damage(&dir.path().join("values"), place.end() - 1);
    for step in [1, 7, 59] {
        let mut reader = Reader::default();
        for number in (0..120).map(|turn| turn * step % 60) {
            let mut out = b"before".to_vec();
            let outcome = reader.append(&mut out, &all[number]);
            assert_eq!(outcome.is_err(), number == damaged, "{number} by {step}");
            if outcome.is_ok() {
                assert!(out == [&b"before"[..], &value(number, length(number))].concat());
            }
        }
    }
    assert_eq!(values.usage().resident_bytes, 0);
}

#[test]
fn a_file_is_left_to_the_holders_of_its_values() {
    let dir = in_memory();
    let earlier = kept(&open(dir.path()), 10, 1000);
    let values = open(dir.path());
    values.free_the_rest();
    let _later = kept(&values, 10, 700);
    assert!(
        earlier.iter().enumerate().all(|(number, held)| held.read() == Ok(value(number, 1000)))
    );
}

#[test]
fn values_stay_on_the_heap_without_a_file() {
    let dir = in_memory();
    let values = Values::temporary(&dir.path().join("missing"));
    assert_eq!(kept(&values, 1, 1000), [Value::from(value(0, 1000))]);
    let values = Values::temporary(dir.path());
    assert!(place_of(&kept(&values, 1, 1000)[0]).is_some());
    assert_eq!(std::fs::read_dir(dir.path()).expect("it is readable").count(), 0);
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

    let held = handle(&store, "a");
    put(&store, "a", 5).await;
    store.compact(store.current_revision()).await.expect("the store compacts");
    store.defragment().await.expect("the store is defragmented");
    assert!(!has(&home.file, 4) && has(&home.file, 5));
    assert_eq!(held.into_bytes(), Ok(value(4, 1000)));
    put(&store, "b", 6).await;
    store.shutdown().await;

    let store = home.open().await;
    for (key, number) in [("before", 1), ("a", 5), ("b", 6)] {
        assert_eq!(get(&store, key, 0).await, value(number, 1000));
    }
    assert!(!has(&home.file, 4));
    store.shutdown().await;
}

#[test]
fn values_are_cached_from_their_second_read_and_within_the_share() {
    let dir = in_memory();
    let values = open(dir.path());
    let all = kept(&values, 1000, 1000);
    let share = BUDGET.share(base::memory::Share::Values) as u64;
    for expected in [0..1, share / 2..share, share / 2..share] {
        assert!(
            all.iter().enumerate().all(|(number, held)| held.read() == Ok(value(number, 1000)))
        );
        assert!(expected.contains(&values.usage().resident_bytes), "{:?}", values.usage());
    }
    drop(all);
    assert_eq!(values.usage().resident_bytes, 0);
}

#[test]
fn a_checksum_continues_over_a_value_without_reading_it() {
    let dir = in_memory();
    let values = open(dir.path());
    for length in [0, 255, 256, 4096, 4097, 100_000] {
        let expected = crc32c::crc32c_append(77, &value(0, length));
        assert_eq!(append_to_checksum(77, &kept(&values, 1, length)[0]), expected, "{length}");
    }
}

#[test]
fn another_value_with_the_same_checksum_is_no_copy() {
    // Whatever ends with its own CRC has the same CRC.
    let [right, wrong] = [1, 2].map(|number| {
        let bytes = value(number, 1000);
        Bytes::from([&bytes[..], &crc32c::crc32c(&bytes).to_le_bytes()].concat())
    });
    assert_eq!(Digest::of(&right), Digest::of(&wrong));
    let dir = in_memory();
    let values = open(dir.path());
    let held = keep(&values, [right.clone()]).remove(0);
    damage(&dir.path().join("values"), 500);
    for copy in [&wrong, &right] {
        assert_eq!(held.read(), Err(Damaged::Repairing));
        values.unrepaired().offer(copy, Source::Peer);
    }
    assert_eq!(held.read(), Ok(right));
}

#[test]
fn the_scrub_repairs_the_file_from_the_cache() {
    let dir = in_memory();
    let (values, path) = (open(dir.path()), dir.path().join("values"));
    let all = kept(&values, 10, 1000);
    assert_eq!(all[7].read(), all[7].read());
    let whole = std::fs::read(&path).expect("it is readable");
    damage(&path, 7500);
    assert_eq!(
        std::iter::successors(Some(0), |from| values.scrub(*from, 2500)).last(),
        Some(10_000)
    );
    assert_eq!(values.usage().repaired[0], ("memory", 1));
    assert!(std::fs::read(&path).expect("it is readable") == whole);
}

#[tokio::test]
#[ignore = "takes long"]
async fn an_idle_cache_is_emptied() {
    let dir = in_memory();
    let values = open(dir.path());
    let held = kept(&values, 1, 1000).remove(0);
    until("a cached value", || held.read().is_ok() && values.usage().resident_bytes > 0).await;
    until("an empty cache", || values.usage().resident_bytes == 0).await;
}
