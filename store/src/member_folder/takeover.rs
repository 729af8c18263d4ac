//! The takeover of a `member` folder that etcd's tool has just restored, as kubeasz's scripts leave it.
//!
//! ```text
//!  member ──converted──► member.importing;  member ─► member.etcd;  member.importing ─► member
//! ```
//!
//! Until the first rename nothing of etcd's has changed, and a crash starts the conversion anew. After it, the
//! next start finishes.
//!
//! A folder that etcd has run on is refused. Its database may lack acknowledged writes and list the wrong members,
//! and only etcd can replay the log that has the truth.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use base::file::{PRIVATE, Survives};

use super::{FolderError, MemberFolder, STORE, create, former, paths_in, rename, unused_name};
use crate::config::Config;
use crate::data_dir::{self, DataDir, io_error};
use crate::open_error::OpenError;
use crate::peer::Sockets;
use crate::snapshot::{self, EtcdHistory, EtcdMember, make_private};
use crate::{membership, work};

pub(super) const IMPORTING: &str = "member.importing";
const KEPT: &str = "member.etcd";

/// A folder that can be taken over.
pub(super) struct Restored {
    member: EtcdMember,
    database: PathBuf,
    /// etcd holds this lock while it runs, and cannot start while it is held.
    _lock: File,
}

/// Fails unless etcd's tool has restored the folder, and etcd has not used it since. Writes nothing.
pub(super) fn inspect(
    folder: &MemberFolder,
    wal_dir: Option<&Path>,
) -> Result<Restored, FolderError> {
    let has_run = || FolderError::EtcdHasRun {
        member: folder.member(),
        wal_dir: wal_dir.map(Path::to_owned),
        kept: unused_name(&folder.data_dir, KEPT),
    };
    let database = folder.member().join("snap/db");
    let lock = File::open(&database).map_err(io_error("open", &database))?;
    if !data_dir::lock_exclusively(&lock).map_err(io_error("lock", &database))? {
        return Err(has_run());
    }
    let wal = wal_dir.map_or_else(|| folder.member().join("wal"), Path::to_owned);
    match EtcdHistory::read(&database, &wal)? {
        EtcdHistory::Restored(member) => Ok(Restored { member, database, _lock: lock }),
        EtcdHistory::HasRun => Err(has_run()),
        EtcdHistory::Unknown => Err(FolderError::EtcdUnknown { wal }),
    }
}

pub(super) async fn take_over(folder: &MemberFolder, config: &Config) -> Result<(), FolderError> {
    let member = folder.member();
    let Restored { member: etcd, database, _lock } = inspect(folder, config.wal_dir.as_deref())?;
    let network = Sockets {
        tls: config.cluster.peer_tls.clone(),
        keep_alive: config.cluster.election_timeout,
    };
    membership::refuse_etcd(&network, etcd.peers())
        .await
        .map_err(|reason| OpenError::Cluster { reason })?;

    tracing::info!("taking over the data of etcd in {}", member.display());
    discard_unfinished(folder)?;
    let importing = folder.data_dir.join(IMPORTING);
    create(&importing).map_err(io_error("create", &importing))?;
    let store = importing.join(STORE);
    let converting = work::blocking(move || snapshot::take_over(&database, &etcd, &store));
    if let Err(error) = converting.await.map_err(io_error("convert", &member))? {
        let _ = std::fs::remove_dir_all(&importing);
        return Err(error.into());
    }
    if let Some(wal) = &config.wal_dir {
        copy_log(wal, &member.join("wal")).map_err(io_error("keep etcd's log from", wal))?;
    }
    former::remove_links(folder)?;
    former::set_aside(folder)?;
    let kept = unused_name(&folder.data_dir, KEPT);
    rename(&member, &kept)?;
    tracing::warn!(
        "etcd's data is taken over; its own files are kept in {}, and get no further writes",
        kept.display()
    );
    Ok(resume(folder, config.wal_dir.as_deref())?)
}

/// Finishes a takeover whose original is set aside.
pub(super) fn resume(folder: &MemberFolder, wal_dir: Option<&Path>) -> Result<(), OpenError> {
    let importing = folder.data_dir.join(IMPORTING);
    if folder.member().exists() || !DataDir::is_known(&importing.join(STORE)) {
        return Ok(());
    }
    // The original has copies, and the store's own log needs the directory empty.
    if let Some(wal_dir) = wal_dir {
        for file in paths_in(wal_dir)? {
            base::file::remove(&file, Survives::PowerLoss).map_err(io_error("remove", &file))?;
        }
    }
    rename(&importing, &folder.member())
}

/// Removes a conversion that was given up, which [`resume`] would bring back after a wipe of `member`.
pub(super) fn discard_unfinished(folder: &MemberFolder) -> Result<(), OpenError> {
    let importing = folder.data_dir.join(IMPORTING);
    base::file::optional(std::fs::remove_dir_all(&importing))
        .map_err(io_error("remove", &importing))?;
    Ok(())
}

/// Copies a log that lies on a disk of its own, so that the kept folder is whole.
fn copy_log(from: &Path, to: &Path) -> io::Result<()> {
    make_private(to)?;
    for entry in data_dir::entries(from)? {
        let entry = entry?;
        let fill = |copy: &mut File| io::copy(&mut File::open(entry.path())?, copy).map(drop);
        base::file::replace_with(&to.join(entry.file_name()), PRIVATE, Survives::PowerLoss, fill)?;
    }
    base::file::sync_directory(base::file::parent(to))
}
