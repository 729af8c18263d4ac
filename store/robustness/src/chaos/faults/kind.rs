//! The faults by name.

use std::fmt;
use std::str::FromStr;

use serde::Serialize;

use super::{
    Environment, certificates, damaged_values, full_disk, kill, lost_disk, partition, pause,
    power_loss, read_only, replace, rolling_restart, rot, slow_disk, slow_link, slow_network,
    snapshot_race, sync_error,
};
use crate::chaos::cluster::ClusterError;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    Kill,
    KillLeader,
    KillAll,
    Pause,
    Partition,
    SlowNetwork,
    FullDisk,
    ReadOnlyDisk,
    SyncError,
    SlowDisk,
    PowerLoss,
    PowerLossAll,
    DamagedValues,
    Rot,
    FailedWriteBack,
    SlowLink,
    SnapshotRace,
    Replace,
    LostDisk,
    OldDirectory,
    Certificates,
    RollingRestart,
}

/// No fault has this name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{name:?} is no fault; there are {}", Kind::ALL.map(Kind::name).join(", "))]
pub struct UnknownKind {
    name: String,
}

impl Kind {
    pub const ALL: [Self; 22] = [
        Self::Kill,
        Self::KillLeader,
        Self::KillAll,
        Self::Pause,
        Self::Partition,
        Self::SlowNetwork,
        Self::FullDisk,
        Self::ReadOnlyDisk,
        Self::SyncError,
        Self::SlowDisk,
        Self::PowerLoss,
        Self::PowerLossAll,
        Self::DamagedValues,
        Self::Rot,
        Self::FailedWriteBack,
        Self::SlowLink,
        Self::SnapshotRace,
        Self::Replace,
        Self::LostDisk,
        Self::OldDirectory,
        Self::Certificates,
        Self::RollingRestart,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::KillLeader => "kill-leader",
            Self::KillAll => "kill-all",
            Self::Pause => "pause",
            Self::Partition => "partition",
            Self::SlowNetwork => "slow-network",
            Self::FullDisk => "full-disk",
            Self::ReadOnlyDisk => "read-only-disk",
            Self::SyncError => "sync-error",
            Self::SlowDisk => "slow-disk",
            Self::PowerLoss => "power-loss",
            Self::PowerLossAll => "power-loss-all",
            Self::DamagedValues => "damaged-values",
            Self::Rot => "rot",
            Self::FailedWriteBack => "failed-write-back",
            Self::SlowLink => "slow-link",
            Self::SnapshotRace => "snapshot-race",
            Self::Replace => "replace",
            Self::LostDisk => "lost-disk",
            Self::OldDirectory => "old-directory",
            Self::Certificates => "certificates",
            Self::RollingRestart => "rolling-restart",
        }
    }

    /// A description for the help text.
    pub fn about(self) -> &'static str {
        match self {
            Self::Kill => "kill -9 of some member, or of several up to all but a quorum",
            Self::KillLeader => "kill -9 of the leader; the fail-over is timed",
            Self::KillAll => "kill -9 of all members at once",
            Self::Pause => "SIGSTOP of a member for longer than an election takes",
            Self::Partition => "cuts between members, or clients and members, one way or both",
            Self::SlowNetwork => "links that delay what queues and drop what does not fit",
            Self::FullDisk => "a file system without room",
            Self::ReadOnlyDisk => "a file system that turns read-only, also at a start",
            Self::SyncError => "fsync fails with EIO",
            Self::SlowDisk => "fsync takes long",
            Self::PowerLoss => "one member loses what no fsync covered",
            Self::PowerLossAll => "all members do, at once",
            Self::DamagedValues => "a member's file of values is torn, lost, cut or changed",
            Self::Rot => "bits flip in the file of values of a running member, or of all",
            Self::FailedWriteBack => "that file is zeroed or cut while they run",
            Self::SlowLink => "a member catches up over a link of 4 Mbit/s",
            Self::SnapshotRace => "a member builds a snapshot while it installs a newer one",
            Self::Replace => "a member is lost for good and another takes its place",
            Self::LostDisk => "a member starts empty, beside one that has missed writes",
            Self::OldDirectory => "a member starts with its directory from an earlier cluster",
            Self::Certificates => "all certificates and their authority are replaced",
            Self::RollingRestart => "SIGTERM and a new start, one member after another",
        }
    }

    /// Injects the fault, holds it and heals it. Returns a description.
    pub async fn inject(self, env: &mut Environment) -> Result<String, ClusterError> {
        match self {
            Self::Kill => kill::some(env).await,
            Self::KillLeader => kill::leader(env).await,
            Self::KillAll => kill::all(env).await,
            Self::Pause => pause::inject(env).await,
            Self::Partition => partition::inject(env).await,
            Self::SlowNetwork => slow_network::inject(env).await,
            Self::FullDisk => full_disk::inject(env).await,
            Self::ReadOnlyDisk => read_only::inject(env).await,
            Self::SyncError => sync_error::inject(env).await,
            Self::SlowDisk => slow_disk::inject(env).await,
            Self::PowerLoss => power_loss::one(env).await,
            Self::PowerLossAll => power_loss::all(env).await,
            Self::DamagedValues => damaged_values::inject(env).await,
            Self::Rot => rot::flip_bits(env).await,
            Self::FailedWriteBack => rot::fail_write_back(env).await,
            Self::SlowLink => slow_link::inject(env).await,
            Self::SnapshotRace => snapshot_race::inject(env).await,
            Self::Replace => replace::inject(env).await,
            Self::LostDisk => lost_disk::empty(env).await,
            Self::OldDirectory => lost_disk::old_directory(env).await,
            Self::Certificates => certificates::inject(env).await,
            Self::RollingRestart => rolling_restart::inject(env).await,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Kind {
    type Err = UnknownKind;

    fn from_str(text: &str) -> Result<Self, UnknownKind> {
        let found = Self::ALL.into_iter().find(|kind| kind.name() == text);
        found.ok_or_else(|| UnknownKind { name: text.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_what_is_parsed_and_reported() {
        for kind in Kind::ALL {
            assert_eq!(kind.name().parse(), Ok(kind));
            assert_eq!(serde_json::to_value(kind).expect("plain"), kind.name());
        }
        assert!("flood".parse::<Kind>().is_err());
    }
}
