//! The storage engine interface: an ordered map on disk with atomic batches. Implemented with sled.

use std::io;
use std::mem::ManuallyDrop;
use std::path::Path;
use std::time::{Duration, Instant};

use super::frames;
use super::no_sync::without_sync;

/// One change of the map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Op {
    Put(Vec<u8>, Vec<u8>),
    Remove(Vec<u8>),
}

impl Op {
    pub fn bytes(&self) -> usize {
        match self {
            Self::Put(key, value) => key.len() + value.len(),
            Self::Remove(key) => key.len(),
        }
    }
}

/// An entry of the map.
pub type Entry = (Vec<u8>, Vec<u8>);

/// A storage engine of the write-behind database.
pub trait Engine: Send {
    /// Applies all or, after a crash, none. Durable after the next flush.
    fn write(&mut self, batch: Vec<Op>) -> io::Result<()>;

    fn flush(&mut self) -> io::Result<()>;

    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>>;

    /// Up to `limit` entries of `[from, to)` in key order.
    fn scan(&self, from: &[u8], to: &[u8], limit: usize) -> io::Result<Vec<Entry>>;
}

/// Entries per leaf. Few, because a change of one rewrites all.
pub const LEAF_FANOUT: usize = 64;

/// sled's cache size. Small, because sled is read only at start, and in order.
const CACHE_BYTES: usize = 1 << 20;

/// Flushes are explicit. A value of centuries, because sled takes "never" as "whenever a handle is
/// dropped", and a background flush of a failed engine would end the process.
const FLUSH_EVERY_MS: usize = 1 << 44;

/// Timeout and pause of retries when the directory is locked: a closed engine releases its lock a
/// little later, in a thread that is about to end.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);
const LOCK_PAUSE: Duration = Duration::from_millis(2);

/// Flushes before sled is closed: the most, and those in a row that must have written nothing. A flush moves
/// objects into free slots, and a slot only counts as free a few flushes after its last use.
const CLOSING_FLUSHES: usize = 128;
const EMPTY_FLUSHES: usize = 8;

const ZSTD_LEVEL: i32 = 1;

/// sled with one tree.
pub struct SledEngine {
    db: ManuallyDrop<sled::Db<LEAF_FANOUT>>,
}

impl SledEngine {
    /// May panic on a damaged directory: call it where that is caught.
    pub fn open(dir: &Path) -> io::Result<Self> {
        frames::check(dir)?;
        without_sync(|| Self::open_checked(dir))
    }

    fn open_checked(dir: &Path) -> io::Result<Self> {
        let config = sled::Config::new()
            .path(dir)
            .cache_capacity_bytes(CACHE_BYTES)
            .flush_every_ms(Some(FLUSH_EVERY_MS))
            .zstd_compression_level(ZSTD_LEVEL);
        let begun = Instant::now();
        loop {
            match config.open() {
                Ok(db) => return Ok(Self { db: ManuallyDrop::new(db) }),
                Err(error)
                    if error.kind() == io::ErrorKind::WouldBlock
                        && begun.elapsed() < LOCK_TIMEOUT =>
                {
                    std::thread::sleep(LOCK_PAUSE);
                }
                Err(error) => return Err(error),
            }
        }
    }
}

/// sled flushes once more when it is dropped, and aborts the process if that fails, as on a full disk. So
/// nothing is left for that flush to write, and a database that cannot be flushed is leaked.
impl Drop for SledEngine {
    fn drop(&mut self) {
        let mut empty = 0;
        for _ in 0..CLOSING_FLUSHES {
            match self.db.flush() {
                Ok(flushed) => empty = if flushed.objects_flushed == 0 { empty + 1 } else { 0 },
                Err(error) => return tracing::warn!(%error, "state on disk was not closed well"),
            }
            if empty == EMPTY_FLUSHES {
                break;
            }
        }
        // SAFETY: this is the last use.
        unsafe { ManuallyDrop::drop(&mut self.db) };
        // sled has worked on a thread for each processor, and these sleep until its next opening.
        rayon_core::spawn_broadcast(|_| base::memory::release());
    }
}

impl Engine for SledEngine {
    fn write(&mut self, batch: Vec<Op>) -> io::Result<()> {
        let mut sled_batch = sled::Batch::default();
        for op in batch {
            match op {
                Op::Put(key, value) => sled_batch.insert(key, value),
                Op::Remove(key) => sled_batch.remove(key),
            }
        }
        self.db.apply_batch(sled_batch)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.db.flush().map(drop)
    }

    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        Ok(self.db.get(key)?.map(|value| value.to_vec()))
    }

    fn scan(&self, from: &[u8], to: &[u8], limit: usize) -> io::Result<Vec<Entry>> {
        let entries = self.db.range(from..to).take(limit);
        entries.map(|entry| entry.map(|(key, value)| (key.to_vec(), value.to_vec()))).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};
    use std::os::fd::{FromRawFd, OwnedFd};

    use super::*;

    /// Leads the open files below `dir` to a device that is always full.
    fn fill_disk(dir: &Path) {
        let full = File::options().write(true).open("/dev/full").expect("the device opens");
        for entry in fs::read_dir("/proc/self/fd").expect("descriptors are listed").flatten() {
            let path = fs::read_link(entry.path()).unwrap_or_default();
            if path.starts_with(dir) && path.is_file() {
                let number = entry.file_name().to_string_lossy().parse().expect("a number");
                // SAFETY: the engine keeps the descriptor open, and it is not closed here.
                let mut file = ManuallyDrop::new(unsafe { OwnedFd::from_raw_fd(number) });
                rustix::io::dup2(&full, &mut file).expect("it is replaced");
            }
        }
    }

    #[test]
    fn closing_on_a_full_disk_does_not_end_the_process() {
        let dir = crate::scratch::in_memory();
        let path = dir.path().join("sled");
        let mut engine = SledEngine::open(&path).expect("it opens");
        engine.write(vec![Op::Put(b"key".to_vec(), b"value".to_vec())]).expect("it is taken");
        fill_disk(&path);
        drop(engine);
        // The failed engine is leaked with its lock, so the directory is replaced, as after any failure.
        fs::remove_dir_all(&path).expect("it is removed");
        assert_eq!(SledEngine::open(&path).expect("it opens").get(b"key").expect("read"), None);
    }
}
