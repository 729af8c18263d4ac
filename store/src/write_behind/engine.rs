//! Openings of sled, each for one scan or for one flush.
//!
//! An opening folds sled's log into a checked snapshot, and a flush writes only into slots that are
//! free in that snapshot. So a flush that is torn or damaged leaves the whole tree from before it.

use std::io;
use std::mem::ManuallyDrop;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::time::{Duration, Instant};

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

/// True if `dir` has one snapshot of sled's, and a log. Without a log sled deletes the snapshot, and
/// without the right snapshot it searches for a leaf for ever.
pub(super) fn is_complete(dir: &Path) -> bool {
    let names = base::file::list(&dir.join("metadata")).unwrap_or_default();
    let count = |kind: &str| {
        let names = names.iter().filter_map(|name| name.to_str());
        names.filter(|name| name.starts_with(kind) && !name.ends_with(".tmp")).count()
    };
    count("snapshot") == 1 && count("log") > 0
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
    with_tree(dir, |tree| {
        let tree = ManuallyDrop::new(tree);
        *leaks += 1;
        change(&tree)?;
        tree.flush()?;
        *leaks -= 1;
        drop(ManuallyDrop::into_inner(tree));
        Ok(())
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
