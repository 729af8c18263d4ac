//! Tests of starts and salvages of members with damaged files.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::*;
use crate::snapshot::SnapshotFormat;
use crate::testing::put;
use crate::*;

const KEYS: usize = 12;

async fn open(dir: &Path) -> Result<Arc<Embedded>, OpenError> {
    let data_dir = Some(dir.to_owned());
    Embedded::open(Config { data_dir, wal_segment_bytes: 2048, ..Config::default() }).await
}

/// A stopped member with [`KEYS`] keys in several segments. Its snapshot has the first two.
async fn member() -> tempfile::TempDir {
    let dir = scratch::in_memory();
    let store = open(dir.path()).await.expect("the store opens");
    for at in 0..KEYS {
        if at == 2 {
            store.defragment().await.expect("a snapshot replaces the log");
        }
        store.put(put(&format!("key{at:02}"), &"v".repeat(300))).await.expect("it is written");
    }
    store.shutdown().await;
    // This process may still have the lock of the value file, which a start would then replace.
    let values = dir.path().join("sled/values");
    let bytes = fs::read(&values).expect("the file is read");
    fs::remove_file(&values).and_then(|()| fs::write(&values, bytes)).expect("it is written anew");
    dir
}

fn segments(dir: &Path) -> Vec<PathBuf> {
    wal::segment_files(&dir.join("wal")).expect("the log is listed")
}

/// Changes a bit of `text` in the file of `folder` that has it.
fn flip(folder: &Path, text: &str) {
    for name in base::file::list(folder).expect("the folder is listed") {
        let mut bytes = fs::read(folder.join(&name)).expect("the file is read");
        if let Some(at) = bytes.windows(text.len()).position(|found| found == text.as_bytes()) {
            bytes[at] ^= 1;
            return fs::write(folder.join(name), bytes).expect("the file is written");
        }
    }
    panic!("no file has {text}");
}

fn remove_sled(dir: &Path) {
    fs::remove_dir_all(dir.join("sled")).expect("it is removed");
}

fn examine(dir: &Path) -> Salvage {
    Salvage::examine(dir).expect("it is examined").expect("it is damaged")
}

/// Starts the member twice, the second time without sled, and checks its keys and that it takes writes.
async fn assert_serves(dir: &Path, keys: usize) {
    for _ in 0..2 {
        let store = open(dir).await.expect("the store opens");
        let request = RangeRequest { range: KeyRange::prefix("key"), ..RangeRequest::default() };
        let kvs = store.range(request).await.expect("it is read").kvs;
        assert_eq!(kvs.len(), keys);
        assert!(kvs.iter().all(|kv| kv.value.read().expect("it is whole") == "v".repeat(300)));
        store.put(put("later", "x")).await.expect("it is written");
        store.shutdown().await;
        assert!(Salvage::examine(dir).expect("it is examined").is_none());
        remove_sled(dir);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_only_member_with_a_whole_state_starts() {
    let faults: [fn(&Path); 6] = [
        |dir| flip(&dir.join("wal"), "key04"),
        |dir| flip(&dir.join("wal"), "key11"),
        |dir| fs::remove_file(&segments(dir)[0]).expect("it is removed"),
        |dir| flip(&dir.join("snap"), "key01"),
        |dir| fs::remove_dir_all(dir.join("snap")).expect("it is removed"),
        |dir| fs::write(dir.join("member.json"), [0; 9]).expect("it is wiped"),
    ];
    for fault in faults {
        let dir = member().await;
        fault(dir.path());
        assert_serves(dir.path(), KEYS).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_needed_entry_is_given_up_only_on_request() {
    let member = member().await;
    let dir = member.path();
    remove_sled(dir);
    flip(&dir.join("wal"), "key09");
    let contents = |dir: &Path| -> Vec<_> {
        segments(dir).iter().map(|file| fs::read(file).expect("it is read")).collect()
    };
    let damaged = contents(dir);
    let error = open(dir).await.expect_err("a write would be lost");
    assert!(error.is_damage() && error.to_string().contains("coracle salvage"), "{error}");

    let salvage = examine(dir);
    let loss = salvage.loss.clone().expect("there is a loss");
    assert_eq!(
        loss.keys.iter().map(|(key, _)| key.clone()).collect::<Vec<_>>(),
        ["key10", "key11"]
    );
    assert_eq!((salvage.revision, loss.unreadable, loss.is_open_ended), (10, 1, false));
    salvage.save(&dir.join("saved"), SnapshotFormat::Coracle).expect("it is saved");
    assert_eq!(snapshot::status(dir.join("saved")).expect("whole").revision, 10 + REVISION_BUMP);
    assert_eq!(contents(&salvage.install().expect("it is installed")), damaged);
    assert_serves(dir, 9).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_damage_to_the_log_loses_a_write_silently() {
    let member = member().await;
    remove_sled(member.path());
    let mut harmless = 0;
    for file in segments(member.path()) {
        let whole = fs::read(&file).expect("it is read");
        for at in (0..whole.len()).step_by(13) {
            let mut flipped = whole.clone();
            flipped[at] ^= 1;
            for bytes in [&flipped[..], &whole[..at]] {
                fs::write(&file, bytes).expect("it is written");
                let salvage = Salvage::examine(member.path()).expect("it is examined");
                if let Some(salvage) = salvage.filter(|salvage| salvage.loss.is_none()) {
                    assert_eq!(salvage.keys(), KEYS as u64, "byte {at} of {}", file.display());
                    harmless += 1;
                }
            }
        }
        fs::write(&file, whole).expect("it is written");
    }
    assert!(harmless > 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_finishes_an_interrupted_salvage() {
    let interruptions: [fn(Salvage, &Path); 3] = [
        |salvage, _| drop(salvage.keep_files().expect("they are kept")),
        |salvage, _| salvage.write_snapshot().expect("it is written"),
        |salvage, dir| {
            let kept = salvage.install().expect("it is installed");
            let old = segments(&kept).pop().expect("a segment");
            fs::copy(&old, dir.join(old.strip_prefix(&kept).expect("below"))).expect("it is back");
        },
    ];
    for interruption in interruptions {
        for (folder, text) in [("wal", "key04"), ("snap", "key01")] {
            let dir = member().await;
            flip(&dir.path().join(folder), text);
            interruption(examine(dir.path()), dir.path());
            assert_serves(dir.path(), KEYS).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_with_peers_is_never_changed() {
    let mut cluster =
        peer::testing::TestCluster::prepare(3, peer::testing::Transport::unix(), true).await;
    // Without syncs, damage in the last group passes for a torn write.
    for member in &mut cluster.members {
        member.config.fsync = true;
    }
    cluster.open_all().await;
    let leader = cluster.store(cluster.leader().await);
    leader.put(put("key00", "v")).await.expect("it is written");
    let dir = leader.config.data_dir.clone().expect("it is on disk");
    cluster.stop_all().await;
    flip(&dir.join("wal"), "key00");
    let error = open(&dir).await.expect_err("it has peers");
    assert!(error.is_damage() && matches!(error, OpenError::Wal(_)), "{error}");
    assert!(matches!(examine(&dir).install(), Err(SalvageError::HasPeers)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_of_other_programs_are_left_alone() {
    let dir = member().await;
    let strays = ["wal/.DS_Store", "wal/._0000000000000002.wal", "snap/notes.txt"];
    for stray in strays {
        fs::write(dir.path().join(stray), "x").expect("it is written");
    }
    assert_serves(dir.path(), KEYS).await;
    assert!(strays.iter().all(|stray| dir.path().join(stray).exists()));
}
