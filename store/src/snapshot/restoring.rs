//! Atomic creation of a restored data directory.
//!
//! ```text
//!  <data-dir>/restoring/                flocked by the process that restores
//!             restoring/snap/           ─► written, synced, then moved to <data-dir>/snap
//!             restoring/member.json     ─► moved last: now it is a member's directory
//! ```
//!
//! A restore that is interrupted by SIGKILL or a power loss leaves a directory in which no member
//! starts, and which the next restore takes over. Rejected: a sibling that is renamed to the data
//! directory, which cannot be done where that is a mount, and after whose interruption a member
//! would start as a new and empty one.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use base::file::{self, Survives};
use rustix::fs::FlockOperation;

use super::restore::{RestoreError, io_error, make_private};
use crate::data_dir::{self, RESTORING};
use crate::mvcc::Identity;

/// State of the target directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TargetState {
    /// Empty or missing.
    Empty,
    /// Left by an interrupted restore.
    Unfinished,
}

/// Inspects `dir`. Fails if it contains anything else.
pub(super) fn inspect(dir: &Path) -> Result<TargetState, RestoreError> {
    let unreadable =
        |source| RestoreError::Io { action: "read directory", path: dir.to_owned(), source };
    let entries = match data_dir::entries(dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(TargetState::Empty),
        Err(error) => return Err(unreadable(error)),
    };
    let (mut unfinished, mut other, mut empty) = (false, false, true);
    let snapshots = data_dir::snapshots_in(dir);
    for entry in entries {
        let entry = entry.map_err(unreadable)?;
        empty = false;
        unfinished |= entry.file_name() == RESTORING;
        other |= entry.file_name() != RESTORING && entry.path() != snapshots;
    }
    match (empty, unfinished && !other) {
        (true, _) => Ok(TargetState::Empty),
        (false, true) => Ok(TargetState::Unfinished),
        (false, false) => Err(RestoreError::NotEmpty { dir: dir.to_owned() }),
    }
}

/// True if `dir` contains only the remains of an interrupted restore.
pub fn is_unfinished(dir: impl AsRef<Path>) -> bool {
    matches!(inspect(dir.as_ref()), Ok(TargetState::Unfinished))
}

/// A restore in progress. If dropped before it is finished, it removes everything that it created.
pub(super) struct Restoring {
    data_dir: PathBuf,
    existed: bool,
    finished: bool,
    /// Locked while this lives.
    _lock: File,
}

impl Restoring {
    /// Begins in a directory that was [inspected](inspect).
    pub fn begin(data_dir: &Path) -> Result<Self, RestoreError> {
        let existed = data_dir.exists();
        let work_dir = data_dir.join(RESTORING);
        let failed = io_error("create directory", &work_dir);
        make_private(&work_dir).map_err(failed)?;
        let lock = File::open(&work_dir).map_err(failed)?;
        match rustix::fs::flock(&lock, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {}
            Err(rustix::io::Errno::WOULDBLOCK) => {
                return Err(RestoreError::UnderWay { dir: data_dir.to_owned() });
            }
            Err(error) => return Err(failed(error.into())),
        }
        // Another restore may have finished since the first look, or a member may have started.
        inspect(data_dir).inspect_err(|_| drop(std::fs::remove_dir(&work_dir)))?;
        let restoring =
            Self { data_dir: data_dir.to_owned(), existed, finished: false, _lock: lock };
        for leftover in [restoring.snapshots(), data_dir::snapshots_in(data_dir)] {
            let removed = file::optional(std::fs::remove_dir_all(&leftover));
            removed.map_err(io_error("remove what a restore left in", &leftover))?;
        }
        make_private(&restoring.snapshots()).map_err(failed)?;
        Ok(restoring)
    }

    /// Directory in which snapshots are written and synced before the restore is finished.
    pub fn snapshots(&self) -> PathBuf {
        data_dir::snapshots_in(&self.work_dir())
    }

    fn work_dir(&self) -> PathBuf {
        self.data_dir.join(RESTORING)
    }

    /// Completes the data directory.
    pub fn finish(mut self, identity: Identity) -> Result<(), RestoreError> {
        let work_dir = self.work_dir();
        data_dir::write_member(&work_dir, identity)?;
        self.move_up().map_err(data_dir::io_error("finish a restore in", &self.data_dir))?;
        self.finished = true;
        data_dir::guard_from_etcd(&self.data_dir);
        // Empty now; a member that starts removes it as well.
        let _ = std::fs::remove_dir(work_dir);
        Ok(())
    }

    fn move_up(&self) -> io::Result<()> {
        let work_dir = self.work_dir();
        let (from, to) = (self.snapshots(), data_dir::snapshots_in(&self.data_dir));
        file::sync_directory(&from)?;
        file::rename(&from, &to, Survives::PowerLoss)?;
        let (from, to) = (data_dir::member_in(&work_dir), data_dir::member_in(&self.data_dir));
        file::rename(&from, &to, Survives::PowerLoss)?;
        if self.existed { Ok(()) } else { file::sync_directory(file::parent(&self.data_dir)) }
    }
}

impl Drop for Restoring {
    /// Files that cannot be removed stay, and are recognized later; the original error is reported.
    fn drop(&mut self) {
        if self.finished {
            return;
        }
        if self.existed {
            let _ = std::fs::remove_dir_all(data_dir::snapshots_in(&self.data_dir));
            let _ = std::fs::remove_dir_all(self.work_dir());
        } else {
            let _ = std::fs::remove_dir_all(&self.data_dir);
        }
    }
}
