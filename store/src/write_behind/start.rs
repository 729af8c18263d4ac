//! Reading and removal of the database.

use std::io;
use std::path::{Path, PathBuf};

use super::engine::{self, Tree};
use super::layout::*;
use crate::data_dir::io_error;
use crate::disk::{is_out_of_space, lacks_resources};
use crate::mvcc::{Rebuild, State};
use crate::open_error::OpenError;
use crate::snapshot::format::Item;
use crate::snapshot::{Loaded, Meta};
use crate::values::Values;

/// The content of a database.
#[derive(Debug, Default)]
pub(super) struct Content {
    /// Holding it keeps its values in their places.
    pub(super) state: State,
    /// Keys of the records ahead of the state, which an interrupted checkpoint has left.
    pub(super) strays: Vec<Vec<u8>>,
    /// Includes the strays.
    pub(super) tally: Tally,
}

/// Removes a database. Its files are truncated first: a leaked tree keeps them open, and with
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

/// The state of the database in `dir` with its file of `values`, if both are whole and `fits` accepts
/// the position. Unlike a start, this removes nothing.
pub(crate) fn read_only(
    dir: &Path,
    values: &Path,
    fits: impl Fn(&Meta) -> bool,
) -> Result<Option<Loaded>, OpenError> {
    if !engine::is_complete(dir) {
        return Ok(None);
    }
    let read = Values::read_only(values)
        .and_then(|values| engine::read(dir, |tree| read_database(tree, &values, &[], fits)));
    match read {
        Ok(held) => Ok(held.map(|(meta, content)| Loaded { meta, state: content.state })),
        // The state may be whole, and must not be given up.
        Err(error)
            if lacks_resources(&error)
                || is_out_of_space(&error)
                || error.kind() == io::ErrorKind::PermissionDenied =>
        {
            Err(io_error("read", dir)(error))
        }
        Err(error) => {
            tracing::warn!(%error, "the state in {} is not whole", dir.display());
            Ok(None)
        }
    }
}

/// The whole content, with its values adopted, and checked unless they have `fingerprints`. `None` if the
/// database has no position, or one of another release, or one that `fits` refuses.
pub(super) fn read_database(
    tree: &Tree,
    values: &Values,
    fingerprints: &[u8],
    fits: impl Fn(&Meta) -> bool,
) -> io::Result<Option<(Meta, Content)>> {
    let position = tree.get(META)?.and_then(|record| Position::decode(&record));
    let Some(Position { meta, records, digest: Some(digest), .. }) =
        position.filter(|position| fits(&position.meta))
    else {
        return Ok(None);
    };
    let mut rebuild = Rebuild::new(meta.revision, meta.compacted, meta.side.clone());
    let (mut tally, mut expected) = (Tally::default(), Tally { records, digest });
    let mut strays = Vec::new();
    for kind in KINDS {
        // With an upper bound, sled would still read every leaf beyond it.
        for entry in tree.range([kind]..) {
            let (key, record) = entry?;
            if !key.starts_with(&[kind]) {
                break;
            }
            tally.add(&key, &record);
            if is_ahead(&key, meta.revision) {
                expected.add(&key, &record);
                strays.push(key.to_vec());
                continue;
            }
            match read_record(&key, &record, values)? {
                Item::Lease { id, ttl, remaining_ttl } => {
                    rebuild.lease_with_remaining(id, ttl, remaining_ttl);
                }
                Item::Base(kv) => rebuild.base(kv),
                Item::Changes { revision, events } => rebuild.changes(revision, events),
                Item::Meta(_) | Item::End(_) => return Err(invalid("a record is unknown")),
            }
        }
    }
    if tally != expected {
        return Err(invalid("the records do not match their digest"));
    }
    values.identify_adopted(fingerprints)?;
    Ok(Some((meta, Content { state: rebuild.finish(), strays, tally })))
}
