//! The writing of a salvaged state.
//!
//! ```text
//!  keep the old files ─► new snapshot ─► new segment ─► remove the old segments ─► identity file
//! ```
//!
//! Each step is durable before the next. After a crash the files are whole, or another salvage finds
//! the same data in them.

use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use base::file::{PRIVATE, Survives};
use openraft::EntryPayload;
use openraft::vote::RaftLeaderId;

use super::error::SalvageError;
use super::examine::Salvage;
use crate::data_dir::{self, io_error};
use crate::open_error::OpenError;
use crate::raft::types::{Entry, LeaderId, Vote, log_id};
use crate::snapshot::{self, SnapshotDir, SnapshotFormat};
use crate::wal::{self, Record};

impl Salvage {
    /// Writes the state to a snapshot file, and leaves the member as it is. Blocks.
    pub fn save(&self, file: &Path, format: SnapshotFormat) -> io::Result<()> {
        snapshot::write_state(file, format, self.meta.clone(), self.state.clone())
    }

    /// Makes the state the member's. Returns the directory that keeps the replaced files. Blocks.
    pub fn install(self) -> Result<PathBuf, SalvageError> {
        if self.has_peers {
            return Err(SalvageError::HasPeers);
        }
        let kept = self.keep_files()?;
        self.write_snapshot()?;
        if self.loss.is_some() {
            // A start would wipe it, and a database that is not whole may still hold lost values.
            let sled = self.dir.sled();
            let moved = base::file::rename(&sled, &kept.join("sled"), Survives::PowerLoss);
            base::file::optional(moved).map_err(io_error("keep", &sled))?;
        }
        self.replace_log()?;
        data_dir::write_member(self.dir.path(), self.dir.identity)?;
        Ok(kept)
    }

    /// The directory's name follows from the files, so attempts on a full disk do not pile up.
    pub(super) fn keep_files(&self) -> Result<PathBuf, OpenError> {
        let dir = &self.dir;
        let kept = dir.path().join(format!("damaged-{}", self.meta.log_index()));
        for file in wal::segment_files(&dir.wal())? {
            keep(&file, &kept.join("wal"), link)?;
        }
        for file in SnapshotDir::new(dir.snapshots()).paths() {
            keep(&file, &kept.join("snap"), link)?;
        }
        // No links, because the mark is written in place.
        for file in [dir.wal_mark(), data_dir::member_in(dir.path())] {
            keep(&file, &kept, copy)?;
        }
        for directory in [&kept, dir.path()] {
            base::file::sync_directory(directory).map_err(io_error("sync", directory))?;
        }
        Ok(kept)
    }

    pub(super) fn write_snapshot(&self) -> Result<(), OpenError> {
        let home = self.dir.snapshots();
        let written = SnapshotDir::new(home.clone()).write(&self.meta, &self.state, &mut |_| {});
        written.map(drop).map_err(io_error("write a snapshot into", &home))
    }

    fn replace_log(&self) -> Result<(), OpenError> {
        let (term, index) = self.meta.last_log.expect("a salvaged state has a position");
        // A gap may hide a later vote, but one that the member gave itself and nobody else saw.
        let leader_id = LeaderId::new(self.term + 1, self.dir.identity.member_id);
        let records = [
            Record::Vote(Vote { leader_id, committed: false }),
            Record::Purge(log_id(term, index)),
            Record::Committed(log_id(term, index)),
            // Proves where the log ends, should a crash leave old segments before this one.
            Record::Entry(Entry { log_id: log_id(term, index + 1), payload: EntryPayload::Blank }),
        ];
        Ok(wal::replace(&self.dir.wal(), &self.dir.wal_mark(), &records)?)
    }
}

/// Puts `file`, if it exists, into `directory`, unless an earlier attempt has done so.
fn keep(
    file: &Path,
    directory: &Path,
    put: fn(&Path, &Path) -> io::Result<()>,
) -> Result<(), OpenError> {
    let target = directory.join(file.file_name().expect("a member's files have names"));
    let attempt = || {
        DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
        if file.try_exists()? && !target.try_exists()? {
            put(file, &target)?;
        }
        base::file::sync_directory(directory)
    };
    attempt().map_err(io_error("keep a damaged member's file as", &target))
}

/// The log may lie on another file system, and some have no links.
fn link(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::hard_link(from, to).or_else(|_| copy(from, to))
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let fill = |file: &mut File| io::copy(&mut File::open(from)?, file).map(drop);
    base::file::replace_with(to, PRIVATE, Survives::PowerLoss, fill)
}

/// Salvages the member in `dir`, whose start has met `damage`, if it has no peers and loses nothing.
/// Otherwise returns the error for that start. Blocks.
pub(crate) fn at_start(dir: &Path, damage: OpenError) -> Result<(), OpenError> {
    let salvage = match Salvage::examine(dir) {
        Ok(Some(salvage)) if !salvage.has_peers => salvage,
        Ok(_) => return Err(damage),
        Err(error) => {
            tracing::warn!(%error, "the damaged store cannot be salvaged");
            return Err(damage);
        }
    };
    if salvage.loss.is_some() {
        return Err(OpenError::NeedsSalvage {
            dir: dir.to_owned(),
            damage: damage.without_advice(),
        });
    }
    match salvage.install() {
        Ok(kept) => {
            tracing::warn!(
                damage = damage.without_advice(),
                kept = %kept.display(),
                "damaged files are replaced, and no write is lost; check the disk, then remove the kept files"
            );
            Ok(())
        }
        Err(SalvageError::Files(error)) => Err(error),
        Err(_) => Err(damage),
    }
}
