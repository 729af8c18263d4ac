//! The thread that keeps the resident part of the value file within its share, and gives free
//! blocks back.
//!
//! Holders read values without a call, and a fault maps more than the page that was read. So the
//! thread asks the kernel how much is mapped: often while the store is used or the amount grows, then
//! ever less often, and not at all while the store is idle or fits into its share. Above the share it
//! releases all pages. They stay in the page cache, and the hot ones come back without a read.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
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

/// The thread's reference to the file. It is locked during a step.
type Slot = Mutex<Weak<ValueFile>>;

/// The file's side of the thread.
#[derive(Debug)]
pub(super) struct Upkeep {
    share: u64,
    /// The end of the last value, or somewhat more.
    end: AtomicU64,
    /// Mapped bytes of the process that are not values: its program.
    others: AtomicU64,
    is_used: AtomicBool,
    slot: Arc<Slot>,
    /// Unset if work is done in line.
    thread: OnceLock<Thread>,
}

impl Upkeep {
    pub(super) fn new(share: u64) -> Self {
        Self {
            share,
            end: AtomicU64::new(0),
            others: AtomicU64::new(mapped_bytes()),
            is_used: AtomicBool::new(false),
            slot: Arc::default(),
            thread: OnceLock::new(),
        }
    }

    pub(super) fn start(&self, file: Weak<ValueFile>) -> io::Result<()> {
        if !work::is_in_line() {
            self.point_at(file);
            let slot = Arc::clone(&self.slot);
            let handle =
                thread::Builder::new().name("store-values".into()).spawn(move || run(&slot))?;
            self.thread.get_or_init(|| handle.thread().clone());
        }
        Ok(())
    }

    /// Ends the thread. It does not touch the file after this returns.
    pub(super) fn stop(&self) {
        self.point_at(Weak::new());
        self.wake();
    }

    fn point_at(&self, file: Weak<ValueFile>) {
        *self.slot.lock().unwrap_or_else(PoisonError::into_inner) = file;
    }

    pub(super) fn is_in_line(&self) -> bool {
        self.thread.get().is_none()
    }

    pub(super) fn wake(&self) {
        if let Some(thread) = self.thread.get() {
            thread.unpark();
        }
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
            self.wake();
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
        self.wake();
    }
}

/// The result of one step.
struct Step {
    /// True if the store was used, or pages were released.
    is_busy: bool,
    resident: u64,
}

fn run(slot: &Slot) {
    let (mut interval, mut resident) = (None, 0);
    loop {
        match interval {
            Some(interval) => thread::park_timeout(interval),
            None => thread::park(),
        }
        let Some(step) = step(slot) else { return };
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

/// `None` once the file is closed.
fn step(slot: &Slot) -> Option<Step> {
    let slot = slot.lock().unwrap_or_else(PoisonError::into_inner);
    let file = slot.upgrade()?;
    if file.has_dead() {
        give_back(&file);
    }
    Some(keep_share(&file))
}

/// Gives free blocks back. After a compaction that can take many seconds, most of all on a disk that
/// discards each hole, so another thread keeps the share meanwhile.
fn give_back(file: &ValueFile) {
    let (working, ended) = mpsc::channel::<()>();
    let stand_in = move || {
        while ended.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
            keep_share(file);
        }
    };
    thread::scope(|scope| {
        if file.upkeep.may_exceed_share()
            && let Err(error) =
                thread::Builder::new().name("store-share".into()).spawn_scoped(scope, stand_in)
        {
            tracing::debug!(%error, "values stay resident while blocks are given back");
        }
        file.give_back();
        drop(working);
    });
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
