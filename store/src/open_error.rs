//! Errors of opening a store.

use std::io;
use std::path::PathBuf;

use crate::failure::Failure;
use crate::snapshot::SnapshotError;
use crate::wal::WalError;

/// Advice for a member with damaged files.
pub(crate) const WAY_OUT: &str = "restore the data directory from a snapshot, or, where other \
    members have the data, add it anew by a start with an empty directory and --initial-cluster-state existing; \
    keep this one until the cluster is whole";

/// Each error names the file, the problem and the way out.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(
        "data directory {dir} is in use by process {pid}; stop that process or use another \
         directory",
        dir = .dir.display()
    )]
    Locked { dir: PathBuf, pid: String },
    #[error(
        "{path} does not belong to a store; use an empty directory or the one the store was \
         created in",
        path = .path.display()
    )]
    Foreign { path: PathBuf },
    #[error(
        "a restore into {dir} was cut off, or is under way; run the same `snapshot restore` again",
        dir = .dir.display()
    )]
    Unfinished { dir: PathBuf },
    #[error(
        "{path} is damaged at offset {offset}: {reason}; {WAY_OUT}",
        path = .path.display()
    )]
    DamagedMember { path: PathBuf, offset: usize, reason: String },
    #[error(
        "{path} has data format {format}, which this version does not know; use the version that \
         wrote it",
        path = .path.display()
    )]
    UnknownFormat { path: PathBuf, format: u64 },
    #[error(
        "the log of this member lies in {present}, not in {asked}; name that directory, or stop \
         the member and move the log, and the link `wal` in the data directory with it",
        present = .present.display(), asked = .asked.display()
    )]
    WalElsewhere { present: PathBuf, asked: PathBuf },
    #[error(
        "directory {wal} for the log is not empty, and this member has no log yet; name an empty \
         directory",
        wal = .wal.display()
    )]
    WalNotEmpty { wal: PathBuf },
    #[error("cannot {action} {path}: {source}", path = .path.display())]
    Io { action: &'static str, path: PathBuf, source: io::Error },
    #[error(transparent)]
    Wal(#[from] WalError),
    #[error("{reason}; {WAY_OUT}")]
    Snapshot { reason: SnapshotError },
    #[error(
        "the write-ahead log in {dir} begins after entry {purged}, and no snapshot there reaches \
         that far; {WAY_OUT}",
        dir = .dir.display()
    )]
    MissingSnapshot { dir: PathBuf, purged: u64 },
    #[error("the write-ahead log in {dir} is empty, though this member has had one; {WAY_OUT}", dir = .dir.display())]
    LostLog { dir: PathBuf },
    #[error(
        "{path} is a folder, but this store's data lies beside it and would be used instead; restore into an empty \
         directory with `coracle ctl snapshot restore`, or remove the folder",
        path = .path.display()
    )]
    MemberFolder { path: PathBuf },
    /// The only member is damaged, and a start may lose acknowledged writes.
    #[error(
        "{damage}; a start may lose writes. Run `coracle salvage --data-dir {dir}`, which shows the \
         loss and keeps the rest, or restore a backup",
        dir = .dir.display()
    )]
    NeedsSalvage { dir: PathBuf, damage: String },
    /// The cluster configuration is contradictory, or does not match the running cluster.
    #[error("{reason}")]
    Cluster { reason: String },
    /// The running members know better than this directory.
    #[error(transparent)]
    Refused(Failure),
    #[error("store did not start: {reason}")]
    Raft { reason: String },
}

impl OpenError {
    /// True if the member's own files are damaged or incomplete. False if they could not be looked at,
    /// are another program's or a later release's, or the settings are wrong.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::DamagedMember { .. }
            | Self::MissingSnapshot { .. }
            | Self::LostLog { .. }
            | Self::NeedsSalvage { .. } => true,
            Self::Wal(error) => matches!(error, WalError::Corrupt { .. }),
            Self::Snapshot { reason } => {
                !matches!(reason, SnapshotError::Io { .. } | SnapshotError::UnknownFormat { .. })
            }
            Self::Locked { .. }
            | Self::Foreign { .. }
            | Self::MemberFolder { .. }
            | Self::Unfinished { .. }
            | Self::UnknownFormat { .. }
            | Self::WalElsewhere { .. }
            | Self::WalNotEmpty { .. }
            | Self::Io { .. }
            | Self::Cluster { .. }
            | Self::Refused(_)
            | Self::Raft { .. } => false,
        }
    }

    /// The message without the advice for damage, for a caller that has a remedy of its own.
    pub fn without_advice(&self) -> String {
        match self {
            Self::NeedsSalvage { damage, .. } => damage.clone(),
            error => error.to_string().replace(&format!("; {WAY_OUT}"), ""),
        }
    }
}

impl From<SnapshotError> for OpenError {
    fn from(reason: SnapshotError) -> Self {
        Self::Snapshot { reason }
    }
}
