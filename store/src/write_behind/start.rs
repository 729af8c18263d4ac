//! Reading and removal of the database.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use super::engine::Engine;
use super::layout::*;
use crate::mvcc::{Identity, Rebuild, State};
use crate::snapshot::Meta;
use crate::snapshot::format::Item;
use crate::values::Values;

/// Entries read from the engine at a time.
const SCAN: usize = 1024;

/// Removes a database. Its files are truncated first: a leaked engine keeps them open, and with
/// them the disk space.
pub(super) fn remove(path: &Path) -> io::Result<()> {
    if path.symlink_metadata()?.is_dir() {
        remove_all_but(path, &[])?;
        return std::fs::remove_dir(path);
    }
    // A file that cannot be truncated can still be removed.
    let _ = std::fs::OpenOptions::new().write(true).truncate(true).open(path);
    std::fs::remove_file(path)
}

/// Removes everything in `dir` except the paths in `kept`.
pub fn remove_all_but(dir: &Path, kept: &[PathBuf]) -> io::Result<()> {
    let paths = base::file::list(dir)?.into_iter().map(|name| dir.join(name));
    paths.filter(|path| !kept.contains(path)).try_for_each(|path| remove(&path))
}

/// Runs `work`, and turns a panic inside the engine into an error.
pub(super) fn catch_panic<T>(work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    catch_unwind(AssertUnwindSafe(work))
        .unwrap_or_else(|_| Err(io::Error::other("the storage engine panicked")))
}

/// The whole content, with values that are not verified yet. `None` if the database is empty, is
/// not this member's, or `fits` refuses its position.
pub(super) fn read_database(
    engine: &dyn Engine,
    identity: Identity,
    values: &Values,
    fits: &dyn Fn(&Meta) -> bool,
) -> io::Result<Option<(Meta, State)>> {
    let Some(position) = engine.get(META)? else { return Ok(None) };
    let Position { meta, records, .. } =
        Position::decode(&position).ok_or_else(|| invalid("its description is unreadable"))?;
    if meta.identity() != identity || !fits(&meta) {
        return Ok(None);
    }
    let mut rebuild = Rebuild::new(meta.revision, meta.compacted, meta.side.clone());
    let mut found = 0;
    for kind in KINDS {
        each(engine, kind, |key, record| {
            match read_record(key, record, values)? {
                Item::Lease { id, ttl, remaining_ttl } => {
                    rebuild.lease_with_remaining(id, ttl, remaining_ttl);
                }
                Item::Base(kv) => rebuild.base(kv),
                Item::Changes { revision, events } => rebuild.changes(revision, events),
                Item::Meta(_) | Item::End(_) => return Err(invalid("a record is unknown")),
            }
            found += 1;
            Ok(())
        })?;
    }
    let state = rebuild.finish();
    if records != found || state.key_count() as u64 != meta.keys {
        return Err(invalid("records are missing"));
    }
    Ok(Some((meta, state)))
}

fn each(
    engine: &dyn Engine,
    kind: u8,
    mut visit: impl FnMut(&[u8], &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let mut from = vec![kind];
    loop {
        let entries = engine.scan(&from, &[kind + 1], SCAN)?;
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
