//! Tests of a member whose disk is full.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use super::maintenance_test::{put, raised};
use crate::peer::testing::until;
use crate::*;

const SEGMENT: usize = 64 << 10;
const PLENTY: u64 = 1 << 30;

/// A disk of a size that the test sets. The write-behind database does not count.
#[derive(Debug)]
struct SmallDisk {
    dir: PathBuf,
    size: AtomicU64,
    /// Fails the next snapshot, as if another program had just taken the space.
    fails_snapshot: AtomicBool,
}

impl SmallDisk {
    fn at(dir: &Path) -> Arc<Self> {
        Arc::new(Self { dir: dir.to_owned(), size: PLENTY.into(), fails_snapshot: false.into() })
    }

    fn used(&self) -> u64 {
        let dirs = ["", "wal", "snap"].into_iter();
        let entries = dirs.flat_map(|sub| std::fs::read_dir(self.dir.join(sub))).flatten();
        let files = entries.filter_map(|entry| entry.ok()?.metadata().ok());
        files.filter(|about| about.is_file()).map(|about| about.len()).sum()
    }

    fn free(&self) -> u64 {
        self.size.load(Ordering::SeqCst).saturating_sub(self.used())
    }

    async fn member(self: &Arc<Self>) -> Arc<Embedded> {
        let config = Config {
            data_dir: Some(self.dir.clone()),
            wal_segment_bytes: SEGMENT,
            disk: self.clone(),
            ..Config::default()
        };
        Embedded::open(config).await.expect("the store opens")
    }
}

impl Disk for SmallDisk {
    fn create(&self, path: &Path, length: u64) -> io::Result<Box<dyn DiskFile>> {
        if length > self.free() {
            // A failed allocation leaves its file behind.
            std::fs::File::create_new(path)?;
            return Err(io::ErrorKind::StorageFull.into());
        }
        OsDisk.create(path, length)
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        OsDisk.open(path)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        OsDisk.remove(path)
    }

    fn create_growing(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        if self.fails_snapshot.swap(false, Ordering::SeqCst) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        OsDisk.create_growing(path)
    }

    fn available(&self, _dir: &Path) -> Option<u64> {
        Some(self.free())
    }
}

async fn wait_for_reserve(store: &Embedded) {
    let reserve = store.published.space.reserve().expect("the disk tells its space");
    until("the reserve", || reserve.is_whole()).await;
}

#[tokio::test]
async fn a_full_disk_refuses_puts_until_there_is_room() {
    let dir = crate::scratch::in_memory();
    let disk = SmallDisk::at(dir.path());
    let store = disk.member().await;
    store.put(put("first", 1)).await.expect("there is room");
    wait_for_reserve(&store).await;
    disk.size.store(disk.used(), Ordering::SeqCst);
    let mut acknowledged = 1;
    let refusal = loop {
        assert!(acknowledged < 100, "the disk never was full");
        match store.put(put(&format!("key-{acknowledged}"), 8 << 10)).await {
            Ok(_) => acknowledged += 1,
            Err(error) => break error,
        }
    };
    assert_eq!((refusal, raised(&store).len()), (Error::NoSpace, 1));
    assert!(*store.out_of_space().borrow());
    store.shutdown().await;

    let store = disk.member().await;
    assert_eq!(store.put(put("refused", 1)).await, Err(Error::NoSpace));
    let all = DeleteRangeRequest { range: KeyRange::prefix(""), prev_kv: false };
    assert_eq!(store.delete_range(all).await.map(|answer| answer.deleted), Ok(acknowledged));
    store.compact(store.current_revision()).await.expect("the store compacts");

    disk.size.store(PLENTY, Ordering::SeqCst);
    until("the end of the alarm", || raised(&store).is_empty()).await;
    store.put(put("after", 1)).await.expect("there is room again");
    wait_for_reserve(&store).await;
    assert!(store.failed().borrow().is_none());
    store.shutdown().await;
}

#[tokio::test]
async fn a_snapshot_without_space_is_put_off() {
    let dir = crate::scratch::in_memory();
    let disk = SmallDisk::at(dir.path());
    let store = disk.member().await;
    store.put(put("a", 1)).await.expect("there is room");
    disk.fails_snapshot.store(true, Ordering::SeqCst);
    store.raft.trigger().snapshot().await.expect("the member runs");
    until("the attempt", || !disk.fails_snapshot.load(Ordering::SeqCst)).await;
    store.put(put("b", 1)).await.expect("the member goes on");
    store.defragment().await.expect("the next snapshot is written");
    store.shutdown().await;

    let store = disk.member().await;
    let all = RangeRequest { range: KeyRange::prefix(""), ..RangeRequest::default() };
    assert_eq!(store.range(all).await.map(|answer| answer.count), Ok(2));
    store.shutdown().await;
}
