//! Initial state of a member on disk: the newer of its write-behind database and its snapshot.

use std::sync::Arc;

use crate::config::WriteBehind;
use crate::embedded::OnDisk;
use crate::open_error::OpenError;
use crate::published::Published;
use crate::raft::log::LogStore;
use crate::raft::machine::Start;
use crate::raft::types::log_id;
use crate::snapshot::{Meta, SnapshotError, check, load};
use crate::work;
use crate::write_behind::{self, BackgroundWriter, Database, Mailbox};

/// Reads the initial state (`None`: there is none yet), and starts the write-behind thread.
///
/// The log must continue from the initial state. A database that does not fit the log is not used;
/// a snapshot that does not fit is an error. So is a damaged snapshot, used or not: without it the
/// log is incomplete, and the database is disposable.
pub(crate) fn prepare(
    disk: &OnDisk,
    log: &LogStore,
    published: &Published,
    tuning: WriteBehind,
) -> Result<Option<Start>, OpenError> {
    let newest = disk.snapshots.newest()?;
    if let Some((path, meta)) = &newest
        && meta.identity() != disk.dir.identity
    {
        return Err(SnapshotError::OtherMember { path: path.clone() }.into());
    }
    let reaches = newest.as_ref().and_then(|(_, meta)| meta.last_log);
    if let Some(purged) = log.purged_index()
        && reaches.is_none_or(|(_, index)| index < purged)
    {
        return Err(OpenError::MissingSnapshot { dir: disk.dir.wal(), purged });
    }
    let first = reaches.map_or(0, |(_, index)| index + 1);
    let (database, held) = if log.entries_from(first) < tuning.read_from_entries {
        (Some(unopened(log, reaches, tuning)), None)
    } else {
        let (engine, held) = write_behind::open(&disk.dir.sled(), disk.dir.identity);
        let held = held.filter(|held| continues(log, reaches, &held.meta));
        let state = held.as_ref().map(|held| (held.meta.clone(), held.state.clone()));
        (engine.map(|engine| Database::Open(engine, held.map(Box::new))), state)
    };
    let newer = held.filter(|(meta, _)| meta.last_log > reaches);
    let snapshot = newest.as_ref().map(|(path, meta)| (meta.raft_meta(), path.clone()));
    let start = match (newer, &newest) {
        (Some((meta, state)), newest) => {
            if let Some((path, _)) = newest {
                check(path)?;
            }
            Some(Start { applied: meta.raft_meta(), state, snapshot })
        }
        (None, Some((path, _))) => {
            let loaded = load(path, &published.values)?;
            let applied = loaded.meta.raft_meta();
            Some(Start { applied, state: loaded.state, snapshot })
        }
        (None, None) => None,
    };
    if let Some(database) = database
        && !work::is_in_line()
    {
        start_write_behind(disk, published, database);
    }
    Ok(start)
}

/// A database that the start does not need: the thread opens it later.
fn unopened(log: &LogStore, snapshot: Option<(u64, u64)>, tuning: WriteBehind) -> Database {
    let log = log.clone();
    Database::Unopened(Box::new(move |meta| continues(&log, snapshot, meta)), tuning.open_delay)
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

fn start_write_behind(disk: &OnDisk, published: &Published, database: Database) {
    let mailbox = Arc::new(Mailbox::default());
    let identity = disk.dir.identity;
    match BackgroundWriter::start(disk.dir.sled(), identity, database, Arc::clone(&mailbox)) {
        Ok(write_behind) => {
            // Set only once: a member starts once.
            let _ = published.mailbox.set(mailbox);
            let _ = disk.write_behind.set(write_behind);
        }
        Err(error) => tracing::warn!(%error, "applied state is not kept on disk"),
    }
}
