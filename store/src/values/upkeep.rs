//! The threads of the value file: one keeps its resident part within its share, the other gives free
//! blocks back.
//!
//! Holders read values without a call, and a fault maps more than the page that was read. So the
//! first asks the kernel how much is mapped: often while the store is used or the amount grows, then
//! ever less often, and not at all while the store is idle or fits into its share. Above the share it
//! releases all pages. They stay in the page cache, and the hot ones come back without a read.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, PoisonError, RwLock, Weak};
use std::thread::{self, Thread};
use std::time::Duration;

use base::process::mapped_bytes;

use super::file::ValueFile;
use crate::work;

/// Time between measurements while the store is used. A fault maps up to 64 KiB, so a reader of scattered
/// values maps about a MiB in each millisecond: a longer pause after a release would let it map the whole file.
const INTERVAL: Duration = Duration::from_millis(20);

/// After a measurement that finds no change, the next one comes this many times later, up to a limit.
const BACKOFF: u32 = 4;
const MAX_INTERVAL: Duration = Duration::from_secs(6);

/// The threads' reference to the file. It is locked while they use the file.
type Slot = RwLock<Weak<ValueFile>>;

/// The file's side of the threads.
#[derive(Debug)]
pub(super) struct Upkeep {
    share: u64,
    /// The end of the last value, or somewhat more.
    end: AtomicU64,
    /// Mapped bytes of the process that are not values: its program.
    others: AtomicU64,
    is_used: AtomicBool,
    slot: Arc<Slot>,
    /// Both are unset if work is done in line.
    measuring: OnceLock<Thread>,
    clearing: OnceLock<Thread>,
}

impl Upkeep {
    pub(super) fn new(share: u64) -> Self {
        Self {
            share,
            end: AtomicU64::new(0),
            others: AtomicU64::new(mapped_bytes()),
            is_used: AtomicBool::new(false),
            slot: Arc::default(),
            measuring: OnceLock::new(),
            clearing: OnceLock::new(),
        }
    }

    pub(super) fn start(&self, file: Weak<ValueFile>) -> io::Result<()> {
        if !work::is_in_line() {
            self.point_at(file);
            self.spawn("store-values", measure, &self.measuring)?;
            self.spawn("store-holes", clear, &self.clearing)?;
        }
        Ok(())
    }

    fn spawn(&self, name: &str, run: fn(&Slot), handle: &OnceLock<Thread>) -> io::Result<()> {
        let slot = Arc::clone(&self.slot);
        let spawned = thread::Builder::new().name(name.into()).spawn(move || run(&slot))?;
        handle.get_or_init(|| spawned.thread().clone());
        Ok(())
    }

    /// Ends the threads. They do not touch the file after this returns.
    pub(super) fn stop(&self) {
        self.point_at(Weak::new());
        self.wake_both();
    }

    fn point_at(&self, file: Weak<ValueFile>) {
        *self.slot.write().unwrap_or_else(PoisonError::into_inner) = file;
    }

    pub(super) fn is_in_line(&self) -> bool {
        self.clearing.get().is_none()
    }

    fn wake_both(&self) {
        wake(&self.measuring);
        wake(&self.clearing);
    }

    /// Tells that enough blocks are free to be given back.
    pub(super) fn note_dead(&self) {
        wake(&self.clearing);
    }

    pub(super) fn note_end(&self, end: u64) {
        self.end.fetch_max(end, Ordering::Relaxed);
    }

    pub(super) fn set_end(&self, end: u64) {
        self.end.store(end, Ordering::Relaxed);
    }

    fn may_exceed_share(&self) -> bool {
        self.end.load(Ordering::Relaxed) > self.share
    }

    pub(super) fn note_use(&self) {
        if !self.is_used.load(Ordering::Relaxed) && self.may_exceed_share() {
            self.is_used.store(true, Ordering::Relaxed);
            wake(&self.measuring);
        }
    }

    /// Resident bytes of values. Pages of the program that were mapped since the last release count too.
    pub(super) fn resident_bytes(&self) -> u64 {
        let mapped = mapped_bytes();
        mapped.saturating_sub(self.others.fetch_min(mapped, Ordering::Relaxed))
    }
}

impl Drop for Upkeep {
    fn drop(&mut self) {
        self.wake_both();
    }
}

fn wake(thread: &OnceLock<Thread>) {
    if let Some(thread) = thread.get() {
        thread.unpark();
    }
}

/// The result of one step.
struct Step {
    /// True if the store was used, or pages were released.
    is_busy: bool,
    resident: u64,
}

fn measure(slot: &Slot) {
    let (mut interval, mut resident) = (None, 0);
    loop {
        match interval {
            Some(interval) => thread::park_timeout(interval),
            None => thread::park(),
        }
        let Some(step) = with_file(slot, keep_share) else { return };
        if step.is_busy || step.resident > resident {
            thread::sleep(INTERVAL);
            interval = Some(Duration::ZERO);
        } else {
            let longer = interval.map(|interval| interval.max(INTERVAL) * BACKOFF);
            interval = longer.filter(|longer| *longer <= MAX_INTERVAL);
        }
        resident = step.resident;
    }
}

/// Gives free blocks back whenever it is woken. After a compaction that can take many seconds, most of
/// all on a disk that discards each hole.
fn clear(slot: &Slot) {
    loop {
        thread::park();
        if with_file(slot, ValueFile::give_back).is_none() {
            return;
        }
        // Neighbours that are freed meanwhile make one hole.
        thread::sleep(INTERVAL);
    }
}

/// `None` once the file is closed.
fn with_file<T>(slot: &Slot, work: impl FnOnce(&ValueFile) -> T) -> Option<T> {
    let slot = slot.read().unwrap_or_else(PoisonError::into_inner);
    slot.upgrade().map(|file| work(&file))
}

/// Releases all pages if more than the share is resident.
fn keep_share(file: &ValueFile) -> Step {
    let upkeep = &file.upkeep;
    let was_used = upkeep.is_used.swap(false, Ordering::Relaxed);
    let resident = if upkeep.may_exceed_share() { upkeep.resident_bytes() } else { 0 };
    if resident <= upkeep.share {
        return Step { is_busy: was_used, resident };
    }
    if let Err(error) = file.release_pages() {
        tracing::debug!(%error, "values stay resident");
    }
    // The rest is the program, and values that were read again meanwhile: so it may only rise slowly.
    let most = upkeep.others.load(Ordering::Relaxed) + upkeep.share / 2;
    upkeep.others.store(mapped_bytes().min(most), Ordering::Relaxed);
    Step { is_busy: true, resident: 0 }
}
