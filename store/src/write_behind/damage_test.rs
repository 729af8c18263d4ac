//! Tests of damaged databases: each is wiped, or read without loss.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::checkpoint::Database;
use super::engine;
use super::layout::{base_key, changes_key};
use super::write_behind_test::{IDENTITY, compact, contents, filled, put, reopened, view, walk};
use crate::command::Command;
use crate::mvcc::{Machine, State};
use crate::scratch::in_memory;
use crate::values::Values;

/// The files of a database, and the states that it held, by their last log index.
struct Sample {
    files: BTreeMap<PathBuf, Vec<u8>>,
    states: BTreeMap<u64, State>,
    /// Directory in which the files are restored for each test.
    dir: tempfile::TempDir,
}

impl Sample {
    /// A database that was reopened, compacted and flushed, so that it has all kinds of sled's files:
    /// its snapshot, its log, leaves that were moved. `keys` of `size` bytes.
    fn new(keys: u64, size: usize) -> Self {
        let dir = in_memory();
        let database = dir.path().join("sled");
        let mut machine = Machine::new(IDENTITY, State::default());
        let (mut index, mut states) = (0, BTreeMap::new());
        for round in 0..3u64 {
            let mut writer = Database::new(database.clone(), IDENTITY, Values::default());
            assert_eq!(writer.read(|_| true).is_some(), round > 0, "the database is kept");
            for step in 0..3 {
                for key in 0..keys {
                    index += 1;
                    let value = format!("{round} {step} {}", "v".repeat(size));
                    drop(machine.apply(1, put(format!("key{key}"), value, 0)));
                }
                let id = index as i64;
                drop(machine.apply(1, Command::LeaseGrant { id, ttl: 60 }));
                drop(machine.apply(1, put("leased".into(), "x".into(), id)));
                let revision = machine.state().revision - keys as i64;
                drop(machine.apply(1, Command::Compact { revision }));
                writer.checkpoint(&view(&machine, index)).expect("the engine works");
                states.insert(index, machine.state().clone());
            }
        }
        let files = walk(&database).into_iter().map(|path| {
            let bytes = std::fs::read(&path).expect("the file is readable");
            (path.strip_prefix(&database).expect("it lies in the database").to_owned(), bytes)
        });
        let files = files.filter(|(_, bytes)| !bytes.is_empty()).collect();
        Self { files, states, dir }
    }

    /// Restores the files with `bytes` as the content of `name`, and opens the database. Returns
    /// true if its state was accepted; then it must be complete. Damage to sled's log undoes the last
    /// checkpoint, which the member's log makes up for.
    fn with(&self, name: &Path, bytes: Option<&[u8]>, what: &str) -> bool {
        let older = name.to_string_lossy().starts_with("metadata/log");
        let database = self.dir.path().join("damaged");
        for (file, whole) in &self.files {
            let path = database.join(file);
            std::fs::create_dir_all(path.parent().expect("it has one")).expect("a directory");
            match bytes {
                Some(bytes) if file == name => std::fs::write(path, bytes),
                None if file == name => Ok(()),
                _ => std::fs::write(path, whole),
            }
            .expect("the file is written");
        }
        let held = Database::new(database.clone(), IDENTITY, Values::default()).read(|_| true);
        let believed = held.is_some();
        if let Some((meta, state)) = held {
            // Without their content, which is long.
            let reached = meta.log_index();
            let (latest, _) = self.states.last_key_value().expect("it held something");
            assert!(reached == *latest || older, "{what}: an earlier state");
            assert!(contents(&state) == contents(&self.states[&reached]), "{what}: another state");
            std::fs::remove_dir_all(&database).expect("the directory is removed");
        }
        assert!(!database.exists(), "{what}: not wiped");
        believed
    }
}

#[test]
fn any_flipped_bit_is_detected_or_harmless() {
    let sample = Sample::new(3, 20);
    let none = sample.with(Path::new("none"), None, "whole");
    assert!(none, "a whole database is believed");
    let (mut believed, mut bytes) = (0, 0);
    for (name, whole) in &sample.files {
        // An opening takes milliseconds, so the bytes are sampled.
        let step = if name.starts_with("slabs") { 53 } else { 3 };
        for at in (0..whole.len()).step_by(step) {
            let mut damaged = whole.clone();
            damaged[at] ^= 1 << (at % 8);
            let what = format!("{} byte {at}", name.display());
            believed += usize::from(sample.with(name, Some(&damaged), &what));
            bytes += 1;
        }
    }
    assert!(believed < bytes, "{believed} of {bytes}");
}

#[test]
fn lost_pages_and_files_are_detected_or_harmless() {
    let sample = Sample::new(3, 20);
    for (name, whole) in &sample.files {
        sample.with(name, None, &format!("without {}", name.display()));
        for cut in (0..whole.len()).step_by(whole.len() / 8 + 1) {
            let what = format!("{} cut to {cut}", name.display());
            sample.with(name, Some(&whole[..cut]), &what);
        }
        for start in (0..whole.len()).step_by(whole.len() / 8 + 64) {
            let mut damaged = whole.clone();
            let end = whole.len().min(start + 64);
            damaged[start..end].fill(0);
            let what = format!("{} without {start}..{end}", name.display());
            sample.with(name, Some(&damaged), &what);
        }
    }
}

#[test]
fn random_damage_to_a_larger_database_is_detected_or_harmless() {
    let sample = Sample::new(300, 200);
    let mut random = StdRng::seed_from_u64(4);
    let files: Vec<_> = sample.files.iter().filter(|(_, bytes)| bytes.len() > 100).collect();
    for turn in 0..40 {
        let (name, whole) = files[turn % files.len()];
        let at = random.random_range(0..whole.len());
        let mut damaged = whole.clone();
        damaged[at] ^= 1 << random.random_range(0..8);
        sample.with(name, Some(&damaged), &format!("{} byte {at}", name.display()));
    }
}

#[test]
fn a_cut_log_of_sled_leaves_the_checkpoint_before() {
    let sample = Sample::new(300, 20);
    let find = |prefix: &str| {
        let mut files = sample.files.iter();
        files.find(|(name, _)| name.to_string_lossy().starts_with(prefix)).expect("sled has it")
    };
    let (log, whole) = find("metadata/log");
    for cut in [0, whole.len() / 2, whole.len() - 1] {
        assert!(sample.with(log, Some(&whole[..cut]), "torn"), "cut to {cut}");
    }
    assert!(!sample.with(log, None, "without the log"));
    assert!(!sample.with(find("metadata/snapshot").0, None, "without the snapshot"));
}

#[test]
fn a_former_or_missing_record_is_detected() {
    for is_missing in [false, true] {
        let home = in_memory();
        let dir = home.path().join("index");
        let mut database = Database::new(dir.clone(), IDENTITY, Values::default());
        let (mut machine, key) = (filled(9), base_key(b"key1"));
        compact(&mut machine);
        database.checkpoint(&view(&machine, 1)).expect("sled works");
        let former = engine::read(&dir, |tree| tree.get(&key)).expect("sled works");
        drop(machine.apply(1, put("key1".into(), "y".into(), 0)));
        compact(&mut machine);
        database.checkpoint(&view(&machine, 2)).expect("sled works");
        let damaged = engine::write(&dir, &mut 0, |tree| match is_missing {
            true => tree.remove(changes_key(machine.state().revision)).map(drop),
            false => tree.insert(&key, former.expect("the key was there")).map(drop),
        });
        damaged.expect("sled works");
        assert!(reopened(&dir).is_none());
    }
}

#[cfg(target_os = "linux")]
mod full_disk {
    use std::fs::{self, File};
    use std::mem::ManuallyDrop;
    use std::os::fd::{FromRawFd, OwnedFd};

    use super::*;

    /// Leads the open log of the database in `dir` to a device that is always full.
    fn fill_disk(dir: &Path) {
        let full = File::options().write(true).open("/dev/full").expect("the device opens");
        for entry in fs::read_dir("/proc/self/fd").expect("descriptors are listed").flatten() {
            let path = fs::read_link(entry.path()).unwrap_or_default();
            if path.starts_with(dir.join("metadata")) && path.is_file() {
                let number = entry.file_name().to_string_lossy().parse().expect("a number");
                // SAFETY: sled keeps the descriptor open, and it is not closed here.
                let mut file = ManuallyDrop::new(unsafe { OwnedFd::from_raw_fd(number) });
                rustix::io::dup2(&full, &mut file).expect("it is replaced");
            }
        }
    }

    #[test]
    fn neither_a_close_nor_a_flush_ends_the_process() {
        // Its files have gaps, into which sled would move leaves when it closes.
        let sample = Sample::new(300, 20);
        let (dir, mut leaks) = (sample.dir.path().join("sled"), 0);
        let read = engine::read(&dir, |_| {
            fill_disk(&dir);
            Ok(())
        });
        read.expect("a close writes nothing");
        let written = engine::write(&dir, &mut leaks, |tree| {
            fill_disk(&dir);
            tree.insert(b"key", b"value".to_vec()).map(drop)
        });
        assert!(written.is_err() && leaks == 1);
        let mut database = Database::new(dir.clone(), IDENTITY, Values::default());
        database.checkpoint(&view(&filled(1), 1)).expect("the locked directory is replaced");
        assert!(reopened(&dir).is_some());
    }
}
