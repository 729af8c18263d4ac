//! Openings of sled, each for one scan or for one flush.
//!
//! sled searches for ever if a leaf is not the one that it expects, so it opens only the leaves that it wrote.

use std::fs::File;
use std::io;
use std::mem::ManuallyDrop;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::time::{Duration, Instant};

use base::file::{PRIVATE, Survives};

use super::no_sync::without_sync;

pub(super) type Tree = sled::Db<LEAF_FANOUT>;

/// Entries per leaf. Few, because a change of one rewrites all.
pub(super) const LEAF_FANOUT: usize = 64;

/// sled's cache size. Small, because sled is read only at start, and in order.
const CACHE_BYTES: usize = 1 << 20;

/// Flushes are explicit. A value of centuries, because sled takes "never" as "whenever a handle is
/// dropped", and a background flush that fails ends the process.
const FLUSH_EVERY_MS: usize = 1 << 44;

/// Timeout and pause of retries when the directory is locked: a closed tree releases its lock a
/// little later, in a thread that is about to end.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);
const LOCK_PAUSE: Duration = Duration::from_millis(2);

/// The file with the checksum of all leaves.
const SEAL: &str = "seal";

/// Size of the reads for that checksum.
const READ_BYTES: usize = 128 << 10;

/// True if `dir` has the sealed leaves, one snapshot of sled's, and a log. Without a log sled deletes the snapshot.
pub(super) fn is_complete(dir: &Path) -> bool {
    let names = base::file::list(&dir.join("metadata")).unwrap_or_default();
    let count = |kind: &str| {
        let names = names.iter().filter_map(|name| name.to_str());
        names.filter(|name| name.starts_with(kind) && !name.ends_with(".tmp")).count()
    };
    count("snapshot") == 1
        && count("log") > 0
        && std::fs::read(dir.join(SEAL))
            .is_ok_and(|seal| sum_of_leaves(dir).is_ok_and(|sum| seal == sum))
}

fn sum_of_leaves(dir: &Path) -> io::Result<[u8; 4]> {
    let (slabs, mut sum) = (dir.join("slabs"), crc32c::Crc32cWriter::new(io::sink()));
    for name in base::file::list(&slabs)? {
        let slab = File::open(slabs.join(name))?;
        io::copy(&mut io::BufReader::with_capacity(READ_BYTES, slab), &mut sum)?;
    }
    Ok(sum.crc32c().to_le_bytes())
}

/// True unless there is no database, or a checkpoint was interrupted.
pub(super) fn is_sealed(dir: &Path) -> bool {
    dir.join(SEAL).exists()
}

fn seal(dir: &Path, is_new: bool) -> io::Result<()> {
    if is_new {
        // sled leaves this file to the program `sync`.
        File::open(dir.join("durability_cookie"))?.sync_all()?;
    }
    base::file::replace(&dir.join(SEAL), &sum_of_leaves(dir)?, PRIVATE, Survives::PowerLoss)
}

/// Runs `scan`, which must change nothing.
pub(super) fn read<T>(dir: &Path, scan: impl FnOnce(&Tree) -> io::Result<T>) -> io::Result<T> {
    with_tree(dir, |tree| scan(&tree))
}

/// Makes all that `change` does durable, or none of it.
///
/// A tree that fails while it is open is leaked, and counted in `leaks`: its drop would flush, and
/// end the process or wait for the failed flush for ever. It keeps its lock, so remove the directory.
pub(super) fn write(
    dir: &Path,
    leaks: &mut u32,
    change: impl FnOnce(&Tree) -> io::Result<()>,
) -> io::Result<()> {
    let is_new = base::file::optional(std::fs::remove_file(dir.join(SEAL)))?.is_none();
    with_tree(dir, |tree| {
        let tree = ManuallyDrop::new(tree);
        *leaks += 1;
        change(&tree)?;
        tree.flush()?;
        *leaks -= 1;
        drop(ManuallyDrop::into_inner(tree));
        seal(dir, is_new)
    })
}

fn with_tree<T>(dir: &Path, work: impl FnOnce(Tree) -> io::Result<T>) -> io::Result<T> {
    // sled would leave a thread for each processor behind. This fails once the pool exists.
    let _ = rayon_core::ThreadPoolBuilder::new().num_threads(1).build_global();
    let done = catch_unwind(AssertUnwindSafe(|| {
        let done = without_sync(|| open(dir)).and_then(work);
        rayon_core::spawn_broadcast(|_| base::memory::release());
        done
    }));
    done.unwrap_or_else(|_| Err(io::Error::other("sled panicked")))
}

fn open(dir: &Path) -> io::Result<Tree> {
    let config = sled::Config {
        path: dir.to_owned(),
        cache_capacity_bytes: CACHE_BYTES,
        flush_every_ms: Some(FLUSH_EVERY_MS),
        // No leaf is moved to fill a gap, so the flush of a drop has nothing to write and cannot fail.
        target_heap_file_fill_ratio: 0.0,
        ..sled::Config::default()
    };
    let deadline = Instant::now() + LOCK_TIMEOUT;
    loop {
        match config.open() {
            Err(error)
                if error.kind() == io::ErrorKind::WouldBlock && Instant::now() < deadline =>
            {
                std::thread::sleep(LOCK_PAUSE);
            }
            opened => return opened,
        }
    }
}
