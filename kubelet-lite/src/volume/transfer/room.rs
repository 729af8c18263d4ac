//! The free space that a backup may use on a disk.

use std::io;
use std::path::{Path, PathBuf};

use crate::eviction::{Policy, Signal};

/// A backup leaves this much free for the store and the pods, or a twentieth of a smaller disk.
const RESERVE_BYTES: u64 = 512 << 20;

#[derive(Clone, Debug)]
pub struct Room {
    directory: PathBuf,
    /// Bytes that stay free.
    reserve: u64,
}

impl Room {
    /// For a disk that the cluster does not use.
    pub fn whole(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), reserve: 0 }
    }

    /// For a disk that the store or pods may use.
    pub fn shared(directory: &Path) -> Self {
        let capacity = Signal::Disk.measure(directory).map_or(0, |disk| disk.capacity);
        Self { directory: directory.to_owned(), reserve: RESERVE_BYTES.min(capacity / 20) }
    }

    /// As [`Self::shared`], and no pod is evicted for the backup.
    pub(super) fn on_node(directory: &Path, policy: &Policy) -> Self {
        let mut room = Self::shared(directory);
        if let Some(disk) = Signal::Disk.measure(directory) {
            let threshold = policy.threshold(Signal::Disk, disk.capacity);
            // A node that is short already needs its backup too.
            if disk.available > threshold {
                room.reserve = room.reserve.max(threshold);
            }
        }
        room
    }

    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Fails with `StorageFull` unless `bytes` more fit.
    pub fn require(&self, bytes: u64) -> io::Result<()> {
        let Some(disk) = Signal::Disk.measure(&self.directory) else { return Ok(()) };
        let missing = bytes.saturating_add(self.reserve).saturating_sub(disk.available);
        if missing == 0 {
            return Ok(());
        }
        let megabytes = missing.div_ceil(1_000_000);
        let text =
            format!("{} has too little room, by at least {megabytes} MB", self.directory.display());
        Err(io::Error::new(io::ErrorKind::StorageFull, text))
    }
}
