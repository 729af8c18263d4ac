//! The detection of changed files. It polls, which also works for a mount that comes later and for a link that
//! is pointed elsewhere.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

/// A file is read once it has stayed the same for this long, so that half of it is not taken for the whole.
pub const SCAN_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stamp {
    Missing,
    /// A pipe or a device, which can be read only once.
    Stream,
    Version {
        inode: u64,
        bytes: u64,
        changed: (i64, i64),
    },
}

impl Stamp {
    pub fn of(path: &Path) -> Self {
        match path.metadata() {
            _ if settings::kinds::is_stream(path) => Self::Stream,
            Ok(file) if file.is_file() || file.is_dir() => Self::Version {
                inode: file.ino(),
                bytes: file.len(),
                changed: (file.ctime(), file.ctime_nsec()),
            },
            Ok(_) => Self::Stream,
            Err(_) => Self::Missing,
        }
    }
}

/// The versions of a file at the last scan, and when it was last read.
#[derive(Clone, Copy, Debug, Default)]
pub struct Versions {
    seen: Option<Stamp>,
    read: Option<Stamp>,
}

impl Versions {
    /// For a file that has been seen like this before.
    pub fn settled(stamp: Stamp) -> Self {
        Self { seen: Some(stamp), read: None }
    }

    pub fn just_read(stamp: Stamp) -> Self {
        Self { seen: Some(stamp), read: Some(stamp) }
    }

    /// True if the caller is to read the file now.
    pub fn is_due(&mut self, now: Stamp) -> bool {
        let is_due = self.seen.replace(now) == Some(now) && self.read != Some(now);
        if is_due {
            self.read = Some(now);
        }
        is_due
    }

    /// False while a change waits to be read.
    pub fn is_read(&self) -> bool {
        self.read == self.seen
    }

    /// Makes the file due again, if it can be read twice.
    pub fn forget(&mut self) {
        self.read.take_if(|read| *read != Stamp::Stream);
    }
}
