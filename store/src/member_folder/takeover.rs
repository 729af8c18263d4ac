//! The takeover of a `member` folder that etcd's tool has restored, or that a cleanly stopped etcd has left.
//!
//! ```text
//!  member ──converted──► member.importing;  member ─► member.etcd;  member.importing ─► member
//! ```
//!
//! Until the first rename nothing of etcd's has changed, and a crash starts the conversion anew. After it, the
//! next start finishes.

use std::fs::File;
use std::io;
use std::path::Path;

use base::file::{PRIVATE, Survives};

use super::{FolderError, MemberFolder, STORE, create, former, paths_in, rename, unused_name};
use crate::config::Config;
use crate::data_dir::{self, DataDir, io_error};
use crate::open_error::OpenError;
use crate::peer::Sockets;
use crate::snapshot::{self, EtcdMember, make_private};
use crate::{membership, work};

pub(super) const IMPORTING: &str = "member.importing";

pub(super) async fn take_over(folder: &MemberFolder, config: &Config) -> Result<(), FolderError> {
    let member = folder.member();
    // etcd holds this lock while it runs, and cannot start while it is held.
    let database = member.join("snap/db");
    let lock = File::open(&database).map_err(io_error("open", &database))?;
    if !data_dir::lock_exclusively(&lock).map_err(io_error("lock", &database))? {
        return Err(FolderError::EtcdRuns { member });
    }
    let wal = config.wal_dir.clone().unwrap_or_else(|| member.join("wal"));
    let Some(etcd) = EtcdMember::read(&database, &wal)? else {
        return Err(FolderError::EtcdUnknown { wal });
    };
    if etcd.unsaved_entries > 0 {
        return Err(FolderError::EtcdUnsaved { member, entries: etcd.unsaved_entries });
    }
    let network = Sockets {
        tls: config.cluster.peer_tls.clone(),
        keep_alive: config.cluster.election_timeout,
    };
    membership::refuse_etcd(&network, etcd.peers())
        .await
        .map_err(|reason| OpenError::Cluster { reason })?;

    tracing::info!("taking over the data of etcd in {}", member.display());
    let importing = folder.data_dir.join(IMPORTING);
    base::file::optional(std::fs::remove_dir_all(&importing))
        .map_err(io_error("remove", &importing))?;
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
    former::set_aside(folder)?;
    let kept = unused_name(&folder.data_dir, "member.etcd");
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
