//! Maintenance settings: etcd's options as validated values.

use std::time::Duration;

/// etcd's quota where none is set, 2 GiB.
pub const DEFAULT_QUOTA_BYTES: u64 = 2 << 30;

/// etcd's default number of entries kept behind a snapshot.
pub const DEFAULT_SNAPSHOT_CATCHUP_ENTRIES: u64 = 5000;

/// etcd's `--auto-compaction-mode` and `--auto-compaction-retention` together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AutoCompaction {
    /// No retention, or one of zero.
    #[default]
    Off,
    /// Keeps the revisions of this period.
    Periodic(Duration),
    /// Keeps this many revisions.
    Revision(i64),
}

/// Errors in mode or retention, in etcd's words where it has them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RetentionError {
    #[error("unknown auto-compaction-mode {mode:?}")]
    UnknownMode { mode: String },
    #[error("error parsing CompactionRetention: {retention:?} is not a duration")]
    NotADuration { retention: String },
    #[error("error parsing CompactionRetention: {retention:?} is not a number of revisions")]
    NotANumber { retention: String },
}

impl AutoCompaction {
    /// Reads the two options as etcd does: a plain number is hours in periodic mode and revisions
    /// in revision mode, anything else is a Go duration (`90m`, `1h30m`), which only the periodic
    /// mode understands. Zero turns auto-compaction off.
    pub fn parse(mode: &str, retention: &str) -> Result<Self, RetentionError> {
        let count = retention.parse::<i64>().ok().filter(|count| *count >= 0);
        if count == Some(0) && matches!(mode, "periodic" | "revision" | "") {
            return Ok(Self::Off);
        }
        match (mode, count) {
            ("periodic" | "", Some(hours)) => {
                Ok(Self::Periodic(base::time::seconds(hours.saturating_mul(3600))))
            }
            ("periodic" | "", None) => match base::duration::parse(retention) {
                Ok(Duration::ZERO) => Ok(Self::Off),
                Ok(period) => Ok(Self::Periodic(period)),
                Err(_) => Err(RetentionError::NotADuration { retention: retention.into() }),
            },
            ("revision", Some(keep)) => Ok(Self::Revision(keep)),
            ("revision", None) => Err(RetentionError::NotANumber { retention: retention.into() }),
            (_, _) => Err(RetentionError::UnknownMode { mode: mode.into() }),
        }
    }
}

/// Lease checkpoints: the remaining TTLs of long leases are replicated periodically, so that a new
/// leader does not restart them in full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseCheckpoints {
    /// etcd's `--experimental-enable-lease-checkpoint`. A checkpoint is always kept over restarts,
    /// as etcd does from 3.6 on whatever `…-checkpoint-persist` says.
    pub enabled: bool,
    /// Leases with more than this left are checkpointed this often.
    pub interval: Duration,
}

impl Default for LeaseCheckpoints {
    fn default() -> Self {
        Self { enabled: false, interval: Duration::from_secs(5 * 60) }
    }
}

/// Maintenance settings of a member.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Bytes that the store may use, as `Status.db_size` counts them: 0 is etcd's default of 2 GiB,
    /// less than 0 turns the quota off.
    pub quota_bytes: i64,
    pub auto_compaction: AutoCompaction,
    /// Compare hashes with the other members before serving, and refuse to start on a difference.
    pub initial_corrupt_check: bool,
    /// Interval at which the leader compares hashes of the latest revision; zero: never.
    pub corrupt_check_time: Duration,
    /// Interval at which the leader compares hashes of the last compaction; `None`: never.
    pub compact_hash_check: Option<Duration>,
    /// Interval at which a member checks its files; zero: at each start, and after a repair has met damage.
    pub scrub_interval: Duration,
    pub lease_checkpoints: LeaseCheckpoints,
    /// etcd's `--snapshot-count`: at most so many entries are applied between two snapshots. With 0
    /// the store decides by the number and size of entries relative to the state.
    pub snapshot_count: u64,
    /// etcd's `--snapshot-catchup-entries`: in a cluster, up to so many of the newest entries outlast
    /// a snapshot, for members that were briefly away.
    pub snapshot_catchup_entries: u64,
    /// Requests that take longer are logged.
    pub warning_apply_duration: Duration,
    pub warning_unary_request_duration: Duration,
    /// How long one write to the log's disk may take before this member gives up leadership and
    /// stops standing for election. `None` is twice the election timeout; zero never.
    pub stalled_disk_after: Option<Duration>,
    /// The NOSPACE alarm clears itself no sooner than this after it was raised.
    pub min_alarm_duration: Duration,
}

impl Settings {
    /// The quota in force, `None` when it is off.
    pub fn quota(&self) -> Option<u64> {
        match self.quota_bytes {
            0 => Some(DEFAULT_QUOTA_BYTES),
            bytes => u64::try_from(bytes).ok(),
        }
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            quota_bytes: 0,
            auto_compaction: AutoCompaction::Off,
            initial_corrupt_check: false,
            corrupt_check_time: Duration::from_secs(10 * 60),
            compact_hash_check: Some(Duration::from_secs(60)),
            scrub_interval: Duration::from_secs(24 * 3600),
            lease_checkpoints: LeaseCheckpoints::default(),
            snapshot_count: 0,
            snapshot_catchup_entries: DEFAULT_SNAPSHOT_CATCHUP_ENTRIES,
            warning_apply_duration: Duration::from_millis(100),
            warning_unary_request_duration: Duration::from_millis(300),
            stalled_disk_after: None,
            min_alarm_duration: Duration::ZERO,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mode_and_retention_read_as_in_etcd() {
        let hours = |hours: u64| AutoCompaction::Periodic(Duration::from_secs(hours * 3600));
        let cases = [
            ("periodic", "1", Ok(hours(1))),
            ("periodic", "0", Ok(AutoCompaction::Off)),
            ("", "0", Ok(AutoCompaction::Off)),
            ("periodic", "0s", Ok(AutoCompaction::Off)),
            ("periodic", "2h", Ok(hours(2))),
            ("periodic", "10m", Ok(AutoCompaction::Periodic(Duration::from_secs(600)))),
            ("revision", "1000", Ok(AutoCompaction::Revision(1000))),
            ("revision", "1h", Err(RetentionError::NotANumber { retention: "1h".into() })),
            ("periodic", "x", Err(RetentionError::NotADuration { retention: "x".into() })),
            ("hourly", "1", Err(RetentionError::UnknownMode { mode: "hourly".into() })),
        ];
        for (mode, retention, expected) in cases {
            assert_eq!(AutoCompaction::parse(mode, retention), expected, "{mode} {retention}");
        }
    }

    #[test]
    fn a_quota_of_zero_is_the_default_and_a_negative_one_is_none() {
        for (bytes, quota) in [(0, Some(2 << 30)), (-1, None), (4096, Some(4096))] {
            assert_eq!(Settings { quota_bytes: bytes, ..Settings::default() }.quota(), quota);
        }
    }
}
