//! Defragmentation: frees disk space on demand, and leaves no compacted value in any file.
//!
//! ```text
//!  seal the open segment ─► snapshot of all that is sealed ─► purge ─► remove the segments,
//!         older snapshots and the write-behind database ─► clear the gaps of the value file
//! ```
//!
//! Each step is one that a member also takes by itself, so a crash between two loses nothing. No
//! entries are kept for other members: one that is away gets a snapshot.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use openraft::RaftMetrics;
use tokio::time::Instant;

use crate::Error;
use crate::embedded::{Embedded, OnDisk};
use crate::raft::types::TypeConfig;
use crate::work;

/// Greatest number of snapshots requested: one that was under way when defragmentation began may be
/// too old.
const SNAPSHOT_ATTEMPTS: usize = 10;
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(6);

/// Time for the log to be purged. A leader first lets the entries on their way to others arrive.
const PURGE_TIMEOUT: Duration = Duration::from_secs(60);

/// Time for a snapshot that is arriving to be installed. After it the defragmentation times out, and can be repeated.
const INSTALLATION_TIMEOUT: Duration = Duration::from_secs(60);

/// Looks for compacted values that are still held, and the pause between two.
const HOLDER_ATTEMPTS: usize = 5;
const HOLDER_PAUSE: Duration = Duration::from_millis(100);

fn failed(error: impl std::fmt::Display) -> Error {
    Error::Fatal { reason: format!("cannot defragment: {error}") }
}

impl Embedded {
    /// Frees compacted revisions and disk space at once, instead of when it is worthwhile. When this
    /// returns, no file of this member holds a value that was compacted away before the call.
    /// Requests are served meanwhile. Times out if entries in the log cannot be committed, or a snapshot
    /// from the leader takes long to arrive.
    pub fn defragment(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            self.check_running()?;
            let stopping = self.stopping();
            tokio::select! {
                biased;
                () = stopping.cancelled() => Err(Error::Stopped),
                outcome = self.drop_compacted() => outcome,
            }
        })
    }

    async fn drop_compacted(&self) -> Result<(), Error> {
        while self.sweep_step().await? {
            tokio::task::yield_now().await;
        }
        self.check_nothing_lost().await?;
        let applied = self.published.applied_index();
        let Some(disk) = &self.disk else { return self.replace_log(applied).await };
        let segment = self.config.wal_segment_bytes as u64;
        if self.check_room(segment).is_err() {
            // The log fails for good if its next segment does not fit. A purge may make room.
            self.replace_log(applied).await?;
            disk.wal.remove_purged().await.map_err(failed)?;
            self.check_room(segment)?;
        }
        let before = disk.wal.rotate().await.map_err(failed)?;
        let target = applied.max(before.sealed_index.unwrap_or(0));
        let applying = tokio::time::timeout(self.request_timeout(), self.published.applied(target));
        applying.await.map_err(|_| Error::TimedOut)?;
        self.replace_log(target).await?;
        remove_replaced(disk, before.open, target).await.map_err(failed)?;
        self.erase_values().await
    }

    /// Leaves only the values of the state in the value file. A compacted one that a cache or a slow watcher
    /// holds for long moves to the heap.
    async fn erase_values(&self) -> Result<(), Error> {
        let look = || {
            let published = Arc::clone(&self.published);
            work::blocking(move || published.values.strays(published.state.load_full().values()))
        };
        let mut strays = look().await.map_err(failed)?;
        // The values of an arriving snapshot are in no published state yet.
        let deadline = Instant::now() + INSTALLATION_TIMEOUT;
        while !strays.is_empty() && Arc::strong_count(&self.published.space.installations) > 1 {
            if Instant::now() >= deadline {
                return Err(Error::TimedOut);
            }
            tokio::time::sleep(HOLDER_PAUSE).await;
        }
        for _ in 0..HOLDER_ATTEMPTS {
            if strays.is_empty() {
                break;
            }
            tokio::time::sleep(HOLDER_PAUSE).await;
            let now = look().await.map_err(failed)?;
            strays.retain(|place| now.binary_search(place).is_ok());
        }
        let values = self.published.values.clone();
        work::blocking_io(move || {
            values.detach(&strays);
            values.erase_freed()
        })
        .await
        .map_err(failed)
    }

    /// Checks that the disk has room for a snapshot and `more` bytes.
    fn check_room(&self, more: u64) -> Result<(), Error> {
        let space = &self.published.space;
        let bytes = space.in_use().saturating_add(more);
        if space.reserve().is_some_and(|reserve| !reserve.fits_snapshot(bytes)) {
            return Err(Error::NoSpace);
        }
        Ok(())
    }

    /// Replaces the log up to the applied entry `index` by a snapshot.
    async fn replace_log(&self, index: u64) -> Result<(), Error> {
        self.check_room(0)?;
        self.snapshot_up_to(index).await?;
        self.raft.trigger().purge_log(index).await.map_err(failed)?;
        let wait = self.raft.wait(Some(PURGE_TIMEOUT));
        let purged = wait.metrics(
            |metrics| metrics.purged.as_ref().is_some_and(|at| at.index >= index),
            "the log is purged",
        );
        purged.await.map(drop).map_err(|_| Error::TimedOut)
    }

    pub(super) async fn snapshot_up_to(&self, index: u64) -> Result<(), Error> {
        let mut newest = self.raft.watch_snapshot_progress().get().map(|at| at.index);
        if newest >= Some(index) {
            return Ok(());
        }
        let _waiting = Arc::clone(&self.published.space.snapshot_waiters);
        let index_of = |metrics: &RaftMetrics<TypeConfig>| metrics.snapshot.map(|at| at.index);
        for _ in 0..SNAPSHOT_ATTEMPTS {
            // Raft ignores this while it builds one, so the end of any snapshot ends the wait.
            self.raft.trigger().snapshot().await.map_err(failed)?;
            let wait = self.raft.wait(Some(SNAPSHOT_TIMEOUT));
            let taken =
                wait.metrics(move |metrics| index_of(metrics) > newest, "a snapshot is taken");
            newest = taken.await.map_or(newest, |metrics| index_of(&metrics));
            if newest >= Some(index) {
                return Ok(());
            }
            self.check_nothing_lost().await?;
        }
        Err(Error::TimedOut)
    }
}

/// Removes the files that a snapshot up to `index` has replaced. Segments from `open` on stay.
async fn remove_replaced(disk: &OnDisk, open: u64, index: u64) -> io::Result<()> {
    if disk.wal.remove_purged().await?.oldest < open {
        let reason = format!("a purged segment stays in {}", disk.dir.wal().display());
        return Err(io::Error::other(reason));
    }
    let snapshots = disk.snapshots.clone();
    work::blocking_io(move || snapshots.erase_older(index)).await?;
    match disk.write_behind.get() {
        Some(write_behind) => write_behind.erase().await,
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::put;
    use crate::work::in_line::{self, InLine};
    use crate::{Config, Store};

    #[tokio::test(start_paused = true)]
    async fn a_snapshot_that_never_arrives_is_not_awaited_for_ever() {
        let (dir, _in_line) =
            (crate::scratch::in_memory(), InLine::begin(Duration::from_millis(1)));
        let config = Config { data_dir: Some(dir.path().to_owned()), ..Config::default() };
        let store = Embedded::open(config).await.expect("the store opens");
        store.put(put("a", &"v".repeat(8192))).await.expect("a put is accepted");
        let _holder = store.published.state.load_full();
        store.put(put("a", "new")).await.expect("a put is accepted");
        store.compact(store.current_revision()).await.expect("the store compacts");
        let arriving = Arc::clone(&store.published.space.installations);
        assert_eq!(store.defragment().await, Err(Error::TimedOut));
        drop(arriving);
        assert_eq!(store.defragment().await, Ok(()));
        store.shutdown().await;
    }

    #[tokio::test(start_paused = true)]
    async fn an_older_snapshot_that_is_under_way_is_hurried_and_followed_at_once() {
        let (quick, slow) = (Duration::from_millis(1), SNAPSHOT_TIMEOUT / 6);
        let (dir, _in_line) = (crate::scratch::in_memory(), InLine::begin(quick));
        let config = Config { data_dir: Some(dir.path().to_owned()), ..Config::default() };
        let store = Embedded::open(config).await.expect("the store opens");
        store.put(put("a", "old")).await.expect("a put is accepted");
        tokio::time::sleep(slow).await;
        in_line::begin(Box::new(move || slow));
        store.raft.trigger().snapshot().await.expect("Raft runs");
        tokio::time::sleep(quick).await;
        in_line::begin(Box::new(move || quick));
        store.put(put("a", "new")).await.expect("a put is accepted");
        {
            let is_urgent = || store.published.space.is_snapshot_urgent();
            assert!(!is_urgent());
            let mut taken = std::pin::pin!(store.snapshot_up_to(store.published.applied_index()));
            assert!(tokio::time::timeout(slow / 2, &mut taken).await.is_err() && is_urgent());
            assert_eq!(tokio::time::timeout(slow, taken).await, Ok(Ok(())));
            assert!(!is_urgent());
        }
        store.shutdown().await;
    }
}
