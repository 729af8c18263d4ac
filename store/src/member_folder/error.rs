//! Errors of preparing a member's folder.

use std::path::PathBuf;

use crate::open_error::OpenError;
use crate::snapshot::{RestoreError, SnapshotError};

/// Each error names the folder, the problem and the way out. The data is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum FolderError {
    #[error(
        "`snap` or `wal` in {member} was removed or replaced, but this member's data is in its folder `coracle`. To \
         wipe or restore the member, remove all of {member} first; to keep it, make `snap` and `wal` empty files",
        member = .member.display()
    )]
    Tampered { member: PathBuf },
    #[error(
        "a restored member was copied over a used one in {member}; remove that folder, and copy the restored one again",
        member = .member.display()
    )]
    Mixed { member: PathBuf },
    #[error(
        "{dir} has two copies of one member, in `member` and beside it; remove the older one: `member`, or \
         member.json, wal, wal.synced, snap and sled",
        dir = .dir.display()
    )]
    Twice { dir: PathBuf },
    #[error(
        "{dir} has links into `member/coracle`, but not that folder, which had all the data; a copy of these links \
         holds none. Put `member` back, or use `snapshot restore`. To start without that data, remove {links}",
        dir = .dir.display(),
        links = .links.iter().map(|link| link.to_string_lossy()).collect::<Vec<_>>().join(" ")
    )]
    OnlyLinks { dir: PathBuf, links: Vec<PathBuf> },
    #[error(
        "etcd has run on {member}, so its data has to move by `etcdctl snapshot save` and `coracle ctl snapshot \
         restore`; nothing was changed",
        member = .member.display()
    )]
    EtcdHasRun {
        member: PathBuf,
        /// The directory of etcd's log, if that has one of its own.
        wal_dir: Option<PathBuf>,
        /// A free name for `member`.
        kept: PathBuf,
    },
    #[error(
        "the log in {wal} does not tell which member of its etcd cluster this is; name the log's directory with \
         --wal-dir, or move the data with `etcdctl snapshot save` and `snapshot restore`",
        wal = .wal.display()
    )]
    EtcdUnknown { wal: PathBuf },
    #[error("cannot take over etcd's data: {0}")]
    EtcdFiles(#[from] SnapshotError),
    #[error("cannot take over etcd's data: {0}")]
    Conversion(#[from] RestoreError),
    #[error(transparent)]
    Open(#[from] OpenError),
}
