//! The database of a member, and checkpoints to it.
//!
//! sled keeps every leaf that it has written in memory until it is closed, whatever the size of its
//! cache. So it is open only during a checkpoint, and a large checkpoint opens it several times.

use std::io;
use std::path::PathBuf;

use super::engine;
use super::layout::{FORMAT, META, Position, Tally, is_ahead};
use super::mailbox::View;
use super::plan::{self, Op};
use super::start::{Content, read_database, remove};
use crate::mvcc::{Identity, State};
use crate::snapshot::Meta;
use crate::values::Values;

/// Approximate memory that the changes of one opening may take in sled. An opening takes time
/// for every leaf, so a very large database gets more: so many bytes for each of its records.
const OPENING_BYTES: usize = 4 << 20;
const OPENING_BYTES_PER_RECORD: usize = 16;

/// sled reuses space but does not return it, so a database is written anew when it has shrunk by this
/// factor from more than so many entries.
const SPARSE_FACTOR: usize = 4;
const SPARSE_ENTRIES: usize = 10_000;

/// A member's database, which may not exist.
#[derive(Debug)]
pub struct Database {
    dir: PathBuf,
    identity: Identity,
    pub(super) values: Values,
    written: Option<Content>,
    /// The most entries that a state in these files had.
    most_entries: usize,
    /// Trees that failed checkpoints have left open.
    pub(super) leaks: u32,
}

impl Database {
    /// The database in `dir`, taken for empty until it is read.
    pub fn new(dir: PathBuf, identity: Identity, values: Values) -> Self {
        Self { dir, identity, values, written: None, most_entries: 0, leaks: 0 }
    }

    /// Reads the state and adopts its values, if it is this member's and `fits` accepts its position.
    /// Any other database, and a damaged one, is removed.
    pub fn read(&mut self, fits: impl Fn(&Meta) -> bool) -> Option<(Meta, State)> {
        let held = self.try_read(&[], fits);
        if held.is_none() {
            self.discard();
        }
        held
    }

    /// Like [`Database::read`], but leaves the removal to the caller, and reads no value that has one of
    /// the `fingerprints` of the last stop.
    pub fn try_read(
        &mut self,
        fingerprints: &[u8],
        fits: impl Fn(&Meta) -> bool,
    ) -> Option<(Meta, State)> {
        let fits = |meta: &Meta| meta.identity() == self.identity && fits(meta);
        let read = match engine::is_complete(&self.dir) {
            true => engine::read(&self.dir, |tree| {
                read_database(tree, &self.values, fingerprints, fits)
            }),
            false if engine::is_sealed(&self.dir) => Err(io::Error::other(
                "its last checkpoint was interrupted, or its files have changed",
            )),
            false => Ok(None),
        };
        let dir = self.dir.display();
        match read {
            Ok(Some((meta, content))) => {
                self.most_entries = content.state.entry_count();
                return Some((meta, self.written.insert(content).state.clone()));
            }
            // Usual after an upgrade, or after a kill between a snapshot and its checkpoint.
            Ok(None) => tracing::debug!(%dir, "no recent state on disk: it is rewritten"),
            Err(error) => tracing::warn!(%error, %dir, "state on disk is rewritten"),
        }
        None
    }

    /// Updates the database to `view`. After an error it must be erased.
    pub(super) fn checkpoint(&mut self, view: &View) -> io::Result<()> {
        self.values.sync()?;
        let entries = view.state.entry_count();
        let is_sparse = self.most_entries > SPARSE_ENTRIES.max(entries * SPARSE_FACTOR);
        if self.written.is_none() || is_sparse || !engine::is_complete(&self.dir) {
            self.erase()?;
            // sled would also bring back a data directory that was removed.
            std::fs::create_dir(&self.dir)?;
        }
        self.most_entries = self.most_entries.max(entries);
        let written = self.written.get_or_insert_default();
        let (old, strays) = (written.state.clone(), std::mem::take(&mut written.strays));
        let bytes = OPENING_BYTES.max(entries * OPENING_BYTES_PER_RECORD);
        let last = plan::batches(&old, strays, &view.state, bytes, |part| self.commit(part, None))?;
        self.commit(last, Some(view))
    }

    /// Writes a batch with one flush. The last one of a checkpoint names the view that is `reached`.
    pub(super) fn commit(&mut self, batch: Vec<Op>, reached: Option<&View>) -> io::Result<()> {
        let Content { state, tally, .. } = self.written.get_or_insert_default();
        let keeps_state = batch.iter().all(|(key, _)| is_ahead(key, state.revision));
        let meta = reached.map(|view| Meta::new(self.identity, &view.meta(), &view.state));
        engine::write(&self.dir, &mut self.leaks, |tree| {
            // Not a batch of sled's, which keeps the leaves that it empties for ever.
            for (key, record) in batch {
                let former = match record {
                    Some(record) => {
                        tally.add(&key, &record);
                        tree.insert(&key, record)?
                    }
                    None => tree.remove(&key)?,
                };
                if let Some(former) = former {
                    tally.remove(&key, &former);
                }
            }
            if let Some(meta) = meta {
                let Tally { records, digest } = *tally;
                let position = Position { format: FORMAT, meta, records, digest: Some(digest) };
                tree.insert(META, position.encode())?;
            } else if !keeps_state {
                tree.remove(META)?;
            }
            Ok(())
        })?;
        if let Some(view) = reached {
            state.clone_from(&view.state);
        }
        Ok(())
    }

    /// Removes the files durably, and lets go of the values that they name.
    pub(super) fn erase(&mut self) -> io::Result<()> {
        let _held_until_removed = self.written.take();
        self.most_entries = 0;
        if self.dir.exists() {
            remove(&self.dir)?;
            base::file::sync_directory(base::file::parent(&self.dir))?;
        }
        Ok(())
    }

    /// Like [`Database::erase`]. A database that stays does no harm: a start checks it.
    pub fn discard(&mut self) {
        if let Err(error) = self.erase() {
            tracing::warn!(%error, "cannot remove {}", self.dir.display());
        }
    }
}
