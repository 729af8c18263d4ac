//! The snapshot directory of a member.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::order::Order;

use super::any::SnapshotFormat;
use super::decode::peek;
use super::encoding::Encoding;
use super::error::SnapshotError;
use super::format::Meta;
use super::output::write_file;
use crate::disk::{Disk, OsDisk, lacks_resources};
use crate::mvcc::State;

/// The beginning of the name of a snapshot that comes from another member.
pub(crate) const RECEIVED: &str = "received-";

/// The directory that keeps the member's snapshots: normally one.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotDir {
    dir: PathBuf,
    disk: Arc<dyn Disk>,
}

impl SnapshotDir {
    /// On the machine's own disk.
    pub(crate) fn new(dir: PathBuf) -> Self {
        Self::on(OsDisk::shared(), dir)
    }

    pub(crate) fn on(disk: Arc<dyn Disk>, dir: PathBuf) -> Self {
        Self { dir, disk }
    }

    /// Returns the newest snapshot and its metadata, without checking the rest. Removes files of
    /// interrupted writes.
    pub(crate) fn newest(&self) -> Result<Option<(PathBuf, Meta)>, SnapshotError> {
        let io = |source| SnapshotError::Io { action: "list", path: self.dir.clone(), source };
        let mut newest: Option<(u64, PathBuf)> = None;
        for entry in std::fs::read_dir(&self.dir).map_err(io)? {
            let path = entry.map_err(io)?.path();
            match index_of(&path) {
                Some(index) => newest = newest.max(Some((index, path))),
                None if path.extension().is_some_and(|extension| extension == "tmp") => {
                    self.disk.remove(&path).map_err(io)?;
                }
                // Another program's. A snapshot that has lost its name is missed by the log.
                None => {}
            }
        }
        let Some((index, path)) = newest else { return Ok(None) };
        // An earlier process may have died between the rename and its sync. The log is purged up to this
        // snapshot, so a power loss must not undo its name.
        self.disk.sync_dir(&self.dir).map_err(|source| SnapshotError::Io {
            action: "sync",
            path: self.dir.clone(),
            source,
        })?;
        let damaged = |path: PathBuf, reason: &str| {
            let reason = reason.to_owned();
            SnapshotError::Corrupt { path, offset: 0, reason }
        };
        let meta = peek(&path).map_err(|error| match error {
            // Only this program writes to this directory.
            SnapshotError::NotASnapshot { path } => damaged(path, "it does not begin as one"),
            error => error,
        })?;
        if meta.log_index() != index {
            return Err(damaged(path, "it does not hold what its name says"));
        }
        Ok(Some((path, meta)))
    }

    /// Writes a snapshot; it is durable when this returns. Older ones are removed. Fails if a value
    /// is damaged beyond repair.
    /// `on_written` is often told the bytes so far.
    pub(crate) fn write(
        &self,
        meta: &Meta,
        state: &State,

        on_written: &mut dyn FnMut(u64),
    ) -> io::Result<PathBuf> {
        let index = meta.log_index();
        let path = self.dir.join(format!("{index:016x}.snap"));
        let encoding = Encoding::new(SnapshotFormat::Coracle, meta.clone(), state.clone())?;
        write_file(&*self.disk, &path, &encoding, on_written)?;
        self.remove_older(index)?;
        Ok(path)
    }

    /// Removes the snapshots before the durable one at `index`.
    pub(crate) fn remove_older(&self, index: u64) -> io::Result<()> {
        for entry in std::fs::read_dir(&self.dir)? {
            let path = entry?.path();
            if index_of(&path).is_some_and(|older| older < index) {
                // Defragmentation may be removing it too.
                base::file::optional(self.disk.remove(&path))?;
            }
        }
        Ok(())
    }

    /// Removes the snapshots before `index` for good: a power loss does not bring them back.
    pub(crate) fn erase_older(&self, index: u64) -> io::Result<()> {
        self.remove_older(index)?;
        self.disk.sync_dir(&self.dir)
    }

    /// The finished snapshots, newest first.
    pub(crate) fn paths(&self) -> Vec<PathBuf> {
        let names = base::file::list(&self.dir).unwrap_or_default();
        let mut paths: Vec<_> = names
            .into_iter()
            .map(|name| self.dir.join(name))
            .filter(|path| index_of(path).is_some())
            .collect();
        paths.order_by(|a, b| b.cmp(a));
        paths
    }

    /// The log index in the name of the newest snapshot.
    pub(crate) fn newest_index(&self) -> Option<u64> {
        index_of(self.paths().first()?)
    }

    /// The snapshots that are arriving, or being installed. Fails only for a lack of resources.
    pub(crate) fn received(&self) -> io::Result<Vec<PathBuf>> {
        let mut names = match base::file::list(&self.dir) {
            Err(error) if lacks_resources(&error) => return Err(error),
            listed => listed.unwrap_or_default(),
        };
        names.retain(|name| name.to_string_lossy().starts_with(RECEIVED));
        Ok(names.into_iter().map(|name| self.dir.join(name)).collect())
    }

    /// Bytes of the finished snapshots.
    pub(crate) fn bytes(&self) -> u64 {
        self.paths().iter().filter_map(|path| path.metadata().ok()).map(|file| file.len()).sum()
    }
}

/// The log index in a file name.
fn index_of(path: &Path) -> Option<u64> {
    let name = path.file_name()?.to_str()?.strip_suffix(".snap")?;
    (name.len() == 16).then(|| u64::from_str_radix(name, 16).ok()).flatten()
}
