//! The database of a member, and checkpoints to it.
//!
//! sled keeps every leaf that it has written in memory until it is closed, whatever the size of its
//! cache. So it is open only during a checkpoint, and a large checkpoint opens it several times.

use std::io;
use std::mem::ManuallyDrop;
use std::path::PathBuf;

use super::engine::{Engine, LEAF_FANOUT, Op, SledEngine};
use super::layout::{FORMAT, META, Position};
use super::mailbox::View;
use super::plan;
use super::start::{catch_panic, read_database, remove};
use crate::mvcc::{Identity, State};
use crate::snapshot::Meta;
use crate::values::Values;

/// Approximate memory that the changes of one opening may take in the engine. An opening takes time
/// for every leaf, so a very large database gets more: so many bytes for each of its records.
const OPENING_BYTES: usize = 4 << 20;
const OPENING_BYTES_PER_RECORD: usize = 16;

/// Approximate memory of a record in the engine, beyond its key and content.
const RECORD_BYTES: usize = 128;

/// The engine never returns space, so a database that has shrunk by this factor is written anew.
const SPARSE_FACTOR: usize = 4;

/// A member's database, which may not exist.
#[derive(Debug)]
pub struct Database {
    dir: PathBuf,
    identity: Identity,
    pub(super) values: Values,
    /// The state on disk. Holding it keeps its values in their places.
    written: Option<State>,
    /// The most entries that a state in these files had.
    most_entries: usize,
}

impl Database {
    /// The database in `dir`, taken for empty until it is read.
    pub fn new(dir: PathBuf, identity: Identity, values: Values) -> Self {
        Self { dir, identity, values, written: None, most_entries: 0 }
    }

    /// Reads the state and adopts its values, if `fits` accepts its position. Any other database,
    /// and a damaged one, is removed.
    pub fn read(&mut self, fits: impl Fn(&Meta) -> bool) -> Option<(Meta, State)> {
        if !self.dir.exists() {
            return None;
        }
        let read = catch_panic(|| {
            // A damaged database is leaked: on drop, sled would write to it and could end the process.
            let engine = ManuallyDrop::new(SledEngine::open(&self.dir)?);
            let found = read_database(&*engine, self.identity, &self.values, &fits)?;
            drop(ManuallyDrop::into_inner(engine));
            if let Some((_, state)) = &found {
                self.values.verify(state.values())?;
            }
            Ok(found)
        });
        let dir = self.dir.display();
        match read {
            Ok(Some((meta, state))) => {
                self.most_entries = state.entry_count();
                self.written = Some(state.clone());
                return Some((meta, state));
            }
            // Usual after a kill during a checkpoint, or between a snapshot and the next one.
            Ok(None) => tracing::debug!(%dir, "no recent state on disk: it is rewritten"),
            Err(error) => tracing::warn!(%error, %dir, "state on disk is rewritten"),
        }
        self.discard();
        None
    }

    /// Updates the database to `view`, whose values are synced. After an error it must be erased.
    pub(super) fn checkpoint(&mut self, view: &View) -> io::Result<()> {
        let entries = view.state.entry_count();
        if self.written.is_none() || entries < self.most_entries / SPARSE_FACTOR {
            self.erase()?;
        }
        self.most_entries = self.most_entries.max(entries);
        let dir = self.dir.clone();
        let opening_bytes = OPENING_BYTES.max(entries * OPENING_BYTES_PER_RECORD);
        catch_panic(|| self.write(view, opening_bytes, || SledEngine::open(&dir)))
    }

    pub(super) fn write<E: Engine>(
        &mut self,
        view: &View,
        opening_bytes: usize,
        open: impl Fn() -> io::Result<E>,
    ) -> io::Result<()> {
        let commit = |batch: Vec<Op>| {
            // A failed engine is leaked: on drop, sled would flush once more, and wait for the failed
            // flush for ever or end the process.
            let mut engine = ManuallyDrop::new(open()?);
            engine.write(batch)?;
            engine.flush()?;
            drop(ManuallyDrop::into_inner(engine));
            io::Result::Ok(())
        };
        let (mut batch, mut bytes) = (Vec::new(), 0);
        let old = self.written.clone().unwrap_or_default();
        let mut emit = |op: Op, unchanged: usize| {
            // A leaf is read and written whole.
            bytes += op.bytes() + RECORD_BYTES * (1 + unchanged.min(LEAF_FANOUT));
            batch.push(op);
            if bytes < opening_bytes {
                return Ok(());
            }
            // A part of a checkpoint must not be taken for a state after a crash.
            batch.push(Op::Remove(META.to_vec()));
            bytes = 0;
            commit(std::mem::take(&mut batch))
        };
        let records = plan::difference(&old, &view.state, &self.values, &mut emit)?;
        let meta = Meta::new(self.identity, &view.meta(), &view.state);
        batch.push(Op::Put(META.to_vec(), Position { format: FORMAT, meta, records }.encode()));
        commit(batch)?;
        self.written = Some(view.state.clone());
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
    pub(super) fn discard(&mut self) {
        if let Err(error) = self.erase() {
            tracing::warn!(%error, "cannot remove {}", self.dir.display());
        }
    }
}
