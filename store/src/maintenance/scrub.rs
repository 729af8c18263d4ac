//! The scrub: a slow pass over a member's files that finds damage in data that nobody reads.
//!
//! Values come first, because the intact parts of a damaged log or snapshot may be needed to repair
//! them. A damaged snapshot or log would stop a start after a crash, so it is replaced from the state,
//! and another pass checks the result.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::system::drop_cached_pages;
use rustix::io::Errno;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::timer::sleep;
use crate::command::Command;
use crate::embedded::{Embedded, OnDisk};
use crate::snapshot::{self, SnapshotError};
use crate::tracked::spawn_until;
use crate::wal::Verifier;
use crate::{data_dir, work};

/// Time from the start to the first pass, unless the interval is shorter.
pub(super) const FIRST_PASS_AFTER: Duration = Duration::from_secs(5 * 60);

/// A pass pauses after each step, and so reads at most 20 MiB a second.
const STEP_BYTES: usize = 1 << 20;
const STEP_PAUSE: Duration = Duration::from_millis(50);

/// Bounds of the rest after a pass, which doubles while passes fail or find a damaged file. The member
/// cannot restart meanwhile, so a replacement follows soon after a peer's copy, a quorum or free space.
const MIN_REST: Duration = Duration::from_secs(5);
const MAX_REST: Duration = Duration::from_secs(60);

/// Starts the scrub of a member on disk.
pub(super) fn start(store: &Arc<Embedded>, tasks: &TaskTracker, stop: &CancellationToken) {
    if store.disk.is_none() {
        return;
    }
    let (clock, published) = (Arc::clone(&store.config.clock), Arc::clone(&store.published));
    let replacement = Arc::clone(&store.log.replacement);
    let interval = store.config.maintenance.scrub_interval;
    let store = Arc::downgrade(store);
    spawn_until(tasks, stop, async move {
        let mut wait = interval.min(FIRST_PASS_AFTER);
        while store.strong_count() > 0 {
            let was_damaged = tokio::select! {
                biased;
                () = published.space.scrub_due.notified() => true,
                () = replacement.bypassed.notified() => true,
                () = sleep(&*clock, wait), if !interval.is_zero() => false,
            };
            until_whole(&store, &*clock, was_damaged).await;
            sleep(&*clock, MIN_REST).await;
            wait = interval.saturating_sub(MIN_REST);
        }
    });
}

/// Runs passes until one finds the snapshot and the log whole, or the member stops.
async fn until_whole(store: &Weak<Embedded>, clock: &dyn crate::Clock, mut was_damaged: bool) {
    let mut rest = MIN_REST;
    while let Some(store) = store.upgrade().filter(|store| store.check_running().is_ok()) {
        match store.scrub().await {
            Ok(true) => was_damaged = true,
            Ok(false) if was_damaged => return tracing::warn!("the damaged files are replaced"),
            Ok(false) => return,
            Err(error) => tracing::warn!(%error, "the scrub has not finished, and is repeated"),
        }
        drop(store);
        sleep(clock, rest).await;
        rest = (rest * 2).min(MAX_REST);
    }
}

impl Embedded {
    /// One pass. Returns true if the snapshot or the log was damaged.
    pub(super) async fn scrub(&self) -> io::Result<bool> {
        let Some(disk) = &self.disk else { return Ok(false) };
        let values = self.published.values.clone();
        let (dir, identity) = (disk.dir.path().to_owned(), disk.dir.identity);
        let step = move |from| {
            if from == 0 {
                data_dir::repair_member(&dir, identity);
            }
            Ok(values.scrub(from, STEP_BYTES as u64))
        };
        self.in_steps(0, step).await?;
        let in_snapshot = self.snapshot_damage(disk).await?;
        if let Some(error) = &in_snapshot {
            tracing::error!(%error, "the snapshot is damaged; writing a new one");
            self.published.snapshot_due.notify_one();
        }
        let in_log = self.log_damage(disk).await?;
        if let Some(error) = &in_log {
            tracing::error!(%error, "the log is damaged; replacing it by a snapshot");
            // An entry without effect, because only a segment with entries is sealed.
            if let Err(error) = self.propose(Command::LeaseCheckpoint(Vec::new())).await {
                tracing::debug!(%error, "the open segment may stay");
            }
            if let Err(error) = self.defragment().await {
                tracing::warn!(%error, "the log is not replaced yet; do not restart this member");
            }
        }
        let was_damaged = in_snapshot.is_some() || in_log.is_some();
        if !was_damaged {
            disk.unchecked_starts.store(0, Ordering::Relaxed);
        }
        Ok(was_damaged)
    }

    /// Repeats the blocking `step`, which returns the position to go on from, with pauses.
    async fn in_steps<P: Send + 'static>(
        &self,
        mut position: P,
        step: impl FnOnce(P) -> io::Result<Option<P>> + Clone + Send + 'static,
    ) -> io::Result<()> {
        loop {
            let step = step.clone();
            let next = work::blocking_io(move || step(position)).await?;
            let Some(next) = next else { return Ok(()) };
            position = next;
            sleep(&*self.config.clock, STEP_PAUSE).await;
        }
    }

    async fn snapshot_damage(&self, disk: &OnDisk) -> io::Result<Option<io::Error>> {
        let is_expected = self.raft.watch_snapshot_progress().get().is_some();
        let snapshots = disk.snapshots.clone();
        let Some(path) = work::blocking(move || snapshots.paths()).await?.into_iter().next() else {
            return Ok(is_expected.then(|| io::Error::other("its file is missing")));
        };
        // The paced reads bring the file from the disk into the page cache, where it is checked.
        let fetched = path.clone();
        let mut outcome = self.in_steps(0, move |from| fetch(&fetched, from)).await;
        if outcome.is_ok() {
            outcome = work::in_background(move || check_snapshot(&path)).await;
        }
        damage_in(outcome)
    }

    async fn log_damage(&self, disk: &OnDisk) -> io::Result<Option<io::Error>> {
        if let Some(path) = disk.wal.missing_segment().await? {
            return Ok(Some(io::Error::other(format!("{} is missing", path.display()))));
        }
        let verifier = Verifier::new(disk.dir.wal(), disk.wal.remove_purged().await?);
        damage_in(self.in_steps(verifier, |verifier: Verifier| verifier.step(STEP_BYTES)).await)
    }
}

/// Reads a step of a file from the disk itself. Returns the next offset, `None` at the end.
fn fetch(path: &Path, from: u64) -> io::Result<Option<u64>> {
    let file = File::open(path)?;
    if from == 0 {
        drop_cached_pages(&file)?;
    }
    let read = file.read_at(&mut vec![0; STEP_BYTES], from)?;
    Ok((read > 0).then_some(from + read as u64))
}

fn check_snapshot(path: &Path) -> io::Result<()> {
    snapshot::check(path).map_err(|error| match error {
        SnapshotError::Io { source, .. } => source,
        error => io::Error::new(io::ErrorKind::InvalidData, error),
    })?;
    drop_cached_pages(&File::open(path)?)?;
    Ok(())
}

/// Tells damage from a file that was replaced meanwhile, and from a failure to look.
fn damage_in(outcome: io::Result<()>) -> io::Result<Option<io::Error>> {
    let Err(error) = base::file::optional(outcome) else { return Ok(None) };
    let is_damage = error.kind() == io::ErrorKind::InvalidData
        || matches!(Errno::from_io_error(&error), Some(Errno::IO | Errno::BADMSG));
    if is_damage { Ok(Some(error)) } else { Err(error) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removed_file_and_a_shortage_are_no_damage() {
        assert!(matches!(damage_in(Err(Errno::NOENT.into())), Ok(None)));
        assert!(damage_in(Err(Errno::MFILE.into())).is_err());
        assert!(matches!(damage_in(Err(Errno::IO.into())), Ok(Some(_))));
    }
}
