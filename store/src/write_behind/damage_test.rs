//! Tests of damaged databases: each is wiped, or read without loss.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use super::checkpoint::Database;
use super::engine::SledEngine;
use super::write_behind_test::{IDENTITY, contents, put, view, walk};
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
    /// true if its state was accepted; then it must be complete.
    fn with(&self, name: &Path, bytes: Option<&[u8]>, what: &str) -> bool {
        self.with_perhaps_older(name, bytes, false, what)
    }

    /// Like [`Sample::with`], but the database may also hold an earlier state, from which the log
    /// continues.
    fn with_perhaps_older(
        &self,
        name: &Path,
        bytes: Option<&[u8]>,
        older: bool,
        what: &str,
    ) -> bool {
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
        // All bytes of sled's metadata, some of its data.
        let step = if name.starts_with("slabs") { 7 } else { 1 };
        for at in (0..whole.len()).step_by(step) {
            let mut damaged = whole.clone();
            damaged[at] ^= 1 << (at % 8);
            let what = format!("{} byte {at}", name.display());
            believed += usize::from(sample.with(name, Some(&damaged), &what));
            bytes += 1;
        }
    }
    // Damage to free space has no effect.
    assert!(believed < bytes, "{believed} of {bytes}");
}

/// A damaged database stays open, with some 80 files, so a process cannot try every length.
#[test]
fn lost_pages_and_files_are_detected_or_harmless() {
    let sample = Sample::new(3, 20);
    for (name, whole) in &sample.files {
        sample.with_perhaps_older(name, None, true, &format!("without {}", name.display()));
        for cut in (0..whole.len()).step_by(whole.len() / 8 + 1) {
            let what = format!("{} cut to {cut}", name.display());
            sample.with_perhaps_older(name, Some(&whole[..cut]), true, &what);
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

/// The reason for the check of frames: sled alone takes a damaged frame for the end of its log.
#[test]
fn an_engine_is_not_opened_on_a_damaged_record() {
    let sample = Sample::new(3, 20);
    let mut tried = 0;
    for (name, whole) in sample.files.iter().filter(|(name, _)| name.starts_with("metadata")) {
        let database = in_memory();
        std::fs::create_dir(database.path().join("metadata")).expect("the directory is created");
        let mut damaged = whole.clone();
        *damaged.last_mut().expect("it holds something") ^= 1;
        std::fs::write(database.path().join(name), damaged).expect("the file is written");
        let error = SledEngine::open(database.path()).err().expect("it is refused");
        assert!(error.to_string().contains("is damaged"), "{error}");
        tried += 1;
    }
    assert_eq!(tried, 2, "a log and a snapshot of {:?}", sample.files.keys());
}
