//! Initial state of a member on disk: the newer of its write-behind database and its snapshot.

use std::path::PathBuf;
use std::sync::Arc;

use crate::config::WriteBehind;
use crate::data_dir::DataDir;
use crate::embedded::OnDisk;
use crate::open_error::OpenError;
use crate::published::Published;
use crate::raft::log::LogStore;
use crate::raft::machine::Start;
use crate::raft::types::log_id;
use crate::snapshot::{Meta, SnapshotDir, SnapshotError, check, load};
use crate::summary::Summary;
use crate::write_behind::{self, BackgroundWriter, Database, Mailbox};
use crate::{wal, work};

/// Reads the initial state (`None`: there is none yet), and starts the write-behind thread.
///
/// The log must continue from the initial state. A database that does not fit the log is not used;
/// a snapshot that does not fit is an error. So is a damaged snapshot, used or not: without it the
/// log is incomplete, and the database is disposable. With a `summary` that the database reaches, the
/// search for damage is left to the scrub.
pub(crate) fn prepare(
    disk: &OnDisk,
    log: &LogStore,
    published: &Published,
    tuning: WriteBehind,
    summary: Option<Summary>,
) -> Result<Option<Start>, OpenError> {
    let newest = snapshot(&disk.dir, &disk.snapshots, log.purged_index())?;
    let reaches = newest.as_ref().and_then(|(_, meta)| meta.last_log);
    // Before the database is removed, which a salvage needs if the snapshot is damaged.
    let check_snapshot = || match newest.as_ref().filter(|_| disk.dir.index().exists()) {
        Some((path, _)) => check(path).map(drop),
        None => Ok(()),
    };
    if summary.is_none() {
        check_snapshot()?;
    }
    let (dir, values) = (&disk.dir, &published.values);
    // Earlier releases had all values in a database here.
    if let Err(error) = write_behind::remove_all_but(&dir.sled(), &[dir.index(), dir.values()]) {
        tracing::warn!(%error, "cannot remove the former files in {}", dir.sled().display());
    }
    let mut database = Database::new(dir.index(), dir.identity, values.clone());
    let fits = |meta: &Meta| meta.last_log >= reaches && continues(log, reaches, meta);
    let held = match summary {
        None => database.read(fits),
        Some(summary) => {
            let held = database.try_read(summary.fingerprints(dir), fits);
            if held.as_ref().is_none_or(|(meta, _)| meta.log_index() < summary.head.applied.index) {
                let checked = wal::check(&dir.wal(), &dir.wal_mark()).map_err(OpenError::from);
                // An open value file would clear the values that a failed start drops.
                checked.and_then(|_| Ok(check_snapshot()?)).inspect_err(|_| values.close())?;
            }
            if held.is_none() {
                database.discard();
            }
            held
        }
    };
    values.free_the_rest();
    let written = held.as_ref().map(|(meta, state)| (meta.log_index(), state));
    let mailbox = Mailbox::new(tuning, written);
    let snapshot = newest.as_ref().map(|(path, meta)| (meta.raft_meta(), path.clone()));
    let (from, start) = match (held, &newest) {
        (Some((meta, state)), _) => {
            ("sled", Some(Start { applied: meta.raft_meta(), state, snapshot }))
        }
        (None, Some((path, _))) => {
            let loaded = load(path, values)?;
            let applied = loaded.meta.raft_meta();
            ("the snapshot", Some(Start { applied, state: loaded.state, snapshot }))
        }
        (None, None) => ("the log", None),
    };
    let applied = start.as_ref().and_then(|start| start.applied.last_log_id);
    tracing::info!(index = applied.map_or(0, |last| last.index), "the store starts from {from}");
    if !work::is_in_line() {
        let mailbox = Arc::new(mailbox);
        match BackgroundWriter::start(database, Arc::clone(&mailbox)) {
            Ok(write_behind) => {
                published.mailbox.get_or_init(|| mailbox);
                disk.write_behind.get_or_init(|| write_behind);
            }
            Err(error) => tracing::warn!(%error, "applied state is not kept on disk"),
        }
    }
    Ok(start)
}

/// The newest snapshot, which must be this member's and cover the log's `purged` entries.
pub(crate) fn snapshot(
    dir: &DataDir,
    snapshots: &SnapshotDir,
    purged: Option<u64>,
) -> Result<Option<(PathBuf, Meta)>, OpenError> {
    let newest = snapshots.newest()?;
    if let Some((path, meta)) = &newest
        && meta.identity() != dir.identity
    {
        return Err(SnapshotError::OtherMember { path: path.clone() }.into());
    }
    let reaches = newest.as_ref().and_then(|(_, meta)| meta.last_log);
    if let Some(purged) = purged
        && reaches.is_none_or(|(_, index)| index < purged)
    {
        return Err(OpenError::MissingSnapshot { dir: dir.wal(), purged });
    }
    Ok(newest)
}

/// True if the database holds a state from the history of this log.
fn continues(log: &LogStore, snapshot: Option<(u64, u64)>, database: &Meta) -> bool {
    let Some((term, index)) = database.last_log else { return false };
    let continues = log.may_have_held(&log_id(term, index))
        || snapshot.is_some_and(|reaches| (term, index) <= reaches);
    if !continues {
        tracing::warn!(term, index, "state on disk is ahead of the log and is rewritten");
    }
    continues
}
