//! The journal's settings, and the room that they and the store leave it.

use std::sync::Arc;
use std::time::Duration;

/// The free bytes of the store's disk.
pub type FreeSpace = Arc<dyn Fn() -> Option<u64> + Send + Sync>;

/// The journal takes at most a quarter of the quota that the objects leave.
const QUOTA_SHARE: u64 = 4;
/// The same for the disk, which has each value in the log, in a snapshot and in the file of values.
const DISK_SHARE: u64 = 12;

#[derive(Clone)]
pub struct Settings {
    /// True if this server records changes. It reads the journal in any case.
    pub is_on: bool,
    /// `None` leaves the journal as it is found.
    pub max_age: Option<Duration>,
    pub max_bytes: u64,
    /// The prefix of the cluster's objects in etcd, which keeps the journals of several clusters apart.
    pub etcd_prefix: String,
    pub free_space: FreeSpace,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            is_on: false,
            max_age: None,
            max_bytes: u64::MAX,
            etcd_prefix: "/registry".to_owned(),
            free_space: Arc::new(|| None),
        }
    }
}

impl Settings {
    /// The bytes that a journal of `own` bytes may keep, while `free_quota` is unused.
    pub(super) fn room(&self, own: u64, free_quota: u64) -> u64 {
        let of_disk = (self.free_space)().map_or(u64::MAX, |free| free / DISK_SHARE + own / 4);
        self.max_bytes.min(free_quota.saturating_add(own) / QUOTA_SHARE).min(of_disk)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_room_shrinks_with_quota_and_disk() {
        for (free_quota, free_disk, room) in
            [(9000, None, 100), (120, None, 50), (9000, Some(120), 30), (0, Some(0), 20)]
        {
            let free_space = Arc::new(move || free_disk);
            let settings = Settings { max_bytes: 100, free_space, ..Settings::default() };
            assert_eq!(settings.room(80, free_quota), room, "{free_quota} {free_disk:?}");
        }
    }
}
