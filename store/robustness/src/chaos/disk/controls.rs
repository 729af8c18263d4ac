//! Control of the fault library in a member, through shared numbers in a file.
//!
//! The library maps the file, so writes take effect at once.

use std::fs::{File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::errno::Errno;

use super::{DiskError, io_error};

/// Seven 32-bit numbers, as `struct control` in `faultfs.c` has them.
const LENGTH: u64 = 28;
const SYNC_ERROR: u64 = 0;
const WRITE_ERROR: u64 = 4;
const SYNC_DELAY: u64 = 8;
const INJECTED: u64 = 12;
const SNAPSHOT_HOLD: u64 = 24;

/// States at [`SNAPSHOT_HOLD`].
const HOLD_NEXT: i32 = 1;
const HOLDING: i32 = 2;

/// Number of injected faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct InjectedFaults {
    pub syncs_failed: u32,
    pub writes_failed: u32,
    pub syncs_delayed: u32,
}

#[derive(Debug)]
pub struct Controls {
    path: PathBuf,
    file: File,
}

impl Controls {
    pub fn create(path: &Path) -> Result<Self, DiskError> {
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(true).open(path);
        let file = file.map_err(io_error("create", path))?;
        file.set_len(LENGTH).map_err(io_error("write", path))?;
        Ok(Self { path: path.to_owned(), file })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Makes every sync fail with `error`.
    pub fn fail_syncs(&self, error: Errno) -> Result<(), DiskError> {
        self.set(SYNC_ERROR, error as i32)
    }

    /// Makes every write, creation, rename and removal fail with `error`.
    pub fn fail_writes(&self, error: Errno) -> Result<(), DiskError> {
        self.set(WRITE_ERROR, error as i32)
    }

    /// Delays every sync.
    pub fn delay_syncs(&self, by: Duration) -> Result<(), DiskError> {
        self.set(SYNC_DELAY, i32::try_from(by.as_millis()).unwrap_or(i32::MAX))
    }

    /// Holds the writer of the next snapshot at its sync, and releases one that is held.
    pub fn hold_next_snapshot(&self) -> Result<(), DiskError> {
        self.set(SNAPSHOT_HOLD, HOLD_NEXT)
    }

    pub fn holds_snapshot(&self) -> Result<bool, DiskError> {
        let mut state = [0; 4];
        self.file.read_exact_at(&mut state, SNAPSHOT_HOLD).map_err(io_error("read", &self.path))?;
        Ok(i32::from_ne_bytes(state) == HOLDING)
    }

    /// Turns all faults off.
    pub fn heal(&self) -> Result<(), DiskError> {
        [SYNC_ERROR, WRITE_ERROR, SYNC_DELAY, SNAPSHOT_HOLD]
            .into_iter()
            .try_for_each(|at| self.set(at, 0))
    }

    pub fn injected(&self) -> Result<InjectedFaults, DiskError> {
        let mut numbers = [0; 12];
        self.file.read_exact_at(&mut numbers, INJECTED).map_err(io_error("read", &self.path))?;
        let number = |at: usize| {
            u32::from_ne_bytes(numbers[at..at + 4].try_into().expect("four bytes are four bytes"))
        };
        Ok(InjectedFaults {
            syncs_failed: number(0),
            writes_failed: number(4),
            syncs_delayed: number(8),
        })
    }

    fn set(&self, at: u64, value: i32) -> Result<(), DiskError> {
        self.file.write_all_at(&value.to_ne_bytes(), at).map_err(io_error("write", &self.path))
    }
}
