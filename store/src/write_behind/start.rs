//! Opening and reading of the database.

use std::collections::BTreeMap;
use std::io;
use std::mem::ManuallyDrop;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use super::engine::{Engine, SledEngine};
use super::layout::*;
use super::plan::Written;
use crate::mvcc::{Identity, Rebuild, State};
use crate::snapshot::Meta;
use crate::snapshot::format::Item;

/// Entries read from the engine at a time.
const SCAN: usize = 1024;

/// The content of a database.
pub struct StoredState {
    pub meta: Meta,
    pub state: State,
    pub(super) written: Written,
}

/// Opens the database in `dir` and reads all of it. A damaged one, or that of another member, is
/// wiped. Without an engine in the result, no database can be opened on this disk.
pub fn open(dir: &Path, identity: Identity) -> (Option<Box<dyn Engine>>, Option<StoredState>) {
    open_with(dir, |engine| read_database(engine, identity))
}

/// Like [`open`], but reads only the log position, and keeps the database if `fits` accepts that.
pub(super) fn open_unread(
    dir: &Path,
    identity: Identity,
    fits: &dyn Fn(&Meta) -> bool,
) -> (Option<Box<dyn Engine>>, Option<Written>) {
    open_with(dir, |engine| {
        let position = read_position(engine, identity)?.filter(|position| fits(&position.meta));
        let Some(position) = position else { return Ok(None) };
        let leases = read_leases(engine)?;
        Ok(Some(Written { revision: position.meta.revision, folded: position.folded, leases }))
    })
}

fn open_with<T>(
    dir: &Path,
    read: impl FnOnce(&dyn Engine) -> io::Result<Option<T>>,
) -> (Option<Box<dyn Engine>>, Option<T>) {
    let existed = dir.exists();
    let opened = catch_panic(|| {
        // A damaged database is leaked: on drop, sled would write to it and could end the process.
        let engine = ManuallyDrop::new(SledEngine::open(dir)?);
        let found = read(&*engine)?;
        // An existing database without a state of this member is another member's.
        let trusted = found.is_some() || !existed;
        Ok(trusted.then(|| (ManuallyDrop::into_inner(engine), found)))
    });
    match opened {
        Ok(Some((engine, found))) => return (Some(Box::new(engine)), found),
        // Usual after a kill: the first state had not been flushed yet.
        Ok(None) => {
            tracing::debug!(dir = %dir.display(), "no state on disk yet: it is rewritten")
        }
        Err(error) => tracing::warn!(%error, dir = %dir.display(), "state on disk is rewritten"),
    }
    let fresh = catch_panic(|| {
        if dir.exists() {
            remove(dir)?;
        }
        SledEngine::open(dir)
    });
    match fresh {
        Ok(engine) => (Some(Box::new(engine)), None),
        Err(error) => {
            tracing::warn!(%error, dir = %dir.display(), "applied state is not kept on disk");
            (None, None)
        }
    }
}

/// Removes a database. Its files are truncated first: a leaked engine keeps them open, and with
/// them the disk space.
pub(super) fn remove(dir: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        let path = entry.path();
        match entry.file_type()?.is_dir() {
            true => remove(&path)?,
            false => {
                // A file that cannot be truncated can still be removed.
                let _ = std::fs::OpenOptions::new().write(true).truncate(true).open(&path);
                std::fs::remove_file(&path)?;
            }
        }
    }
    std::fs::remove_dir(dir)
}

/// Runs `work`, and turns a panic inside the engine into an error.
pub(super) fn catch_panic<T>(work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    catch_unwind(AssertUnwindSafe(work))
        .unwrap_or_else(|_| Err(io::Error::other("the storage engine panicked")))
}

fn invalid(what: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

/// The recorded position; `None` if the database is empty or not this member's.
fn read_position(engine: &dyn Engine, identity: Identity) -> io::Result<Option<Position>> {
    let Some(position) = engine.get(META)? else { return Ok(None) };
    let position =
        Position::decode(&position).ok_or_else(|| invalid("its description is unreadable"))?;
    let owner =
        Identity { cluster_id: position.meta.cluster_id, member_id: position.meta.member_id };
    Ok((owner == identity).then_some(position))
}

fn read_leases(engine: &dyn Engine) -> io::Result<BTreeMap<i64, LeaseTimes>> {
    let mut leases = BTreeMap::new();
    each(engine, b'l', |key, value| {
        let (Some(id), Some(times)) = (number_of(key), LeaseTimes::decode(value)) else {
            return Err(invalid("a lease is unreadable"));
        };
        leases.insert(id, times);
        Ok(())
    })?;
    Ok(leases)
}

/// The whole content; `None` if the database is empty or not this member's.
pub(super) fn read_database(
    engine: &dyn Engine,
    identity: Identity,
) -> io::Result<Option<StoredState>> {
    let Some(position) = read_position(engine, identity)? else { return Ok(None) };
    let meta = position.meta;
    let mut rebuild = Rebuild::new(meta.revision, position.folded, meta.side.clone());
    let leases = read_leases(engine)?;
    for (id, times) in &leases {
        rebuild.lease_with_remaining(*id, times.ttl, times.remaining_ttl);
    }
    each(engine, b'b', |_, value| match read_item(value) {
        Some(Item::Base(kv)) => {
            rebuild.base(kv);
            Ok(())
        }
        _ => Err(invalid("a key is unreadable")),
    })?;
    let mut last = position.folded.max(1);
    each(engine, b'c', |_, value| match read_item(value) {
        // Written, but beyond the recorded position: a later batch is missing.
        Some(Item::Changes { revision, .. }) if revision > meta.revision => Ok(()),
        Some(Item::Changes { revision, events })
            if revision <= position.folded || revision == last + 1 =>
        {
            last = last.max(revision);
            rebuild.changes(revision, events);
            Ok(())
        }
        _ => Err(invalid("a change is unreadable")),
    })?;
    if last != meta.revision {
        return Err(invalid("changes are missing"));
    }
    let mut state = rebuild.finish();
    state.compact_loaded(meta.compacted);
    if state.key_count() as u64 != meta.keys {
        return Err(invalid("keys are missing"));
    }
    let written = Written { revision: meta.revision, folded: position.folded, leases };
    Ok(Some(StoredState { meta, state, written }))
}

fn each(
    engine: &dyn Engine,
    kind: u8,
    mut visit: impl FnMut(&[u8], &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let end = end_of(kind);
    let mut from = vec![kind];
    loop {
        let entries = engine.scan(&from, &end, SCAN)?;
        for (key, value) in &entries {
            visit(key, value)?;
        }
        match entries.last() {
            Some((last, _)) if entries.len() == SCAN => {
                from = last.clone();
                from.push(0); // The first key after the last one read.
            }
            _ => return Ok(()),
        }
    }
}
