//! The search for damage in the value file, and a reader's wait for its repair.
//!
//! Damage seldom comes alone, and a search for copies reads the log and the snapshot. So the first reader
//! that meets some checks the whole file, and repairs all of it in one pass.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::sync::Notify;

use super::file::ValueFile;
use super::home::Values;
use super::reader::Reader;
use super::slot::{Content, Damage, Slot};
use super::wanted::{Source, Wanted};
use crate::types::Damaged;
use crate::work;

/// Readers wait for other members until so long after the damage was found, and later fail at once.
const PATIENCE: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Readers that may wait at once. Each takes a thread from the runtime, which has 512. Further ones fail at once, and
/// the repair goes on.
const MAX_WAITERS: usize = 64;

/// The member's own copies of values.
pub trait Copies: Send + Sync {
    /// Offers them until nothing is wanted. Blocks, and fails if it could not look.
    fn offer(&self, wanted: &mut Wanted) -> std::io::Result<()>;
}

/// The means and the counts of repairs. Values may outlive their member, so the references are weak.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    copies: OnceLock<Weak<dyn Copies>>,
    /// Wakes the task that asks other members.
    asking: OnceLock<Weak<Notify>>,
    under_way: Mutex<()>,
    /// Each waiting reader holds a clone.
    waiters: Arc<()>,
    pub(super) damaged: AtomicU64,
    pub(super) repaired: [AtomicU64; Source::NAMES.len()],
    pub(super) lost: AtomicU64,
}

impl Repairs {
    fn turn(&self) -> MutexGuard<'_, ()> {
        self.under_way.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn asking(&self) -> Option<Arc<Notify>> {
        self.asking.get()?.upgrade()
    }
}

impl ValueFile {
    /// Reads a value, after a repair from this member's own copies if it needs one. Blocks.
    pub(super) fn read_repaired(&self, slot: &Slot) -> Result<Bytes, Damaged> {
        let turn = self.repairs.turn();
        slot.try_read().unwrap_or_else(|| {
            self.repair(&turn);
            slot.try_read().unwrap_or(Err(Damaged::Repairing))
        })
    }

    /// Like [`ValueFile::read_repaired`] on any thread, and waits for other members if the thread can.
    #[cold]
    pub(super) fn await_repair(&self, slot: &Slot) -> Result<Bytes, Damaged> {
        let waiting = Arc::clone(&self.repairs.waiters);
        if Arc::strong_count(&waiting) > MAX_WAITERS + 1 {
            return Err(Damaged::Repairing);
        }
        let is_awaited = || {
            matches!(slot.damage(), Some(Damage::Sought { since }) if since.elapsed() < PATIENCE)
                && self.repairs.asking().is_some()
        };
        work::in_place(|tasks_go_on| {
            self.read_repaired(slot).or_else(|_| {
                while tasks_go_on && is_awaited() {
                    std::thread::sleep(POLL_INTERVAL);
                }
                slot.try_read().unwrap_or(Err(Damaged::Repairing))
            })
        })
    }

    fn repair(&self, _turn: &MutexGuard<'_, ()>) {
        let mut wanted = self.find_damage();
        if let Some(copies) = self.repairs.copies.get().and_then(Weak::upgrade) {
            // The task that asks other members tries again.
            drop(copies.offer(&mut wanted));
        }
        if let Some(asking) = self.repairs.asking().filter(|_| !wanted.is_empty()) {
            asking.notify_one();
        }
    }

    /// Checks every value, and marks the damaged ones.
    fn find_damage(&self) -> Wanted {
        let (mut wanted, mut reader) = (Wanted::default(), Reader::default());
        let (mut count, mut offset) = (0, None);
        for slot in self.slots(0).filter(|slot| slot.content().is_in_file()) {
            let was_known = slot.damage().is_some();
            if reader.read(&slot).is_some() {
                // An error of the disk may pass.
                slot.update(|now| matches!(now, Content::Damaged(_)).then_some(Content::COLD));
                continue;
            }
            let mut cached = None;
            slot.update(|content| {
                if let Content::Cached(bytes) = content {
                    cached = Some(bytes.clone());
                }
                let sought = Content::Damaged(Damage::Sought { since: Instant::now() });
                (content.is_in_file() && !was_known).then_some(sought)
            });
            if !was_known {
                count += 1;
                offset.get_or_insert(slot.place.offset);
            }
            wanted.add(slot);
            if let Some(bytes) = cached {
                wanted.offer(&bytes, Source::Memory);
            }
        }
        if count > 0 {
            self.repairs.damaged.fetch_add(count, Ordering::Relaxed);
            let file = self.path.display();
            tracing::error!(%file, count, offset, "damaged values found; check the disk");
        }
        wanted
    }
}

impl Values {
    /// Repairs from `copies` while they exist.
    pub fn repair_from(&self, copies: &Arc<dyn Copies>) {
        if let Some(file) = &self.file {
            file.repairs.copies.get_or_init(|| Arc::downgrade(copies));
        }
    }

    /// Notifications that [`Values::unrepaired`] has some. Readers wait for their holder.
    pub fn requests_for_copies(&self) -> Arc<Notify> {
        let requests = Arc::default();
        if let Some(file) = &self.file {
            file.repairs.asking.get_or_init(|| Arc::downgrade(&requests));
        }
        requests
    }

    /// Has other members asked again. Returns false before the member has started, and after it has stopped.
    pub fn ask_others(&self) -> bool {
        let asking = self.file.as_ref().and_then(|file| file.repairs.asking());
        asking.inspect(|asking| asking.notify_one()).is_some()
    }

    /// True if any value was given up since the start.
    pub fn has_given_up(&self) -> bool {
        self.file.as_ref().is_some_and(|file| file.repairs.lost.load(Ordering::Relaxed) > 0)
    }

    /// The damaged values of which this member has no copy. Blocks.
    pub fn unrepaired(&self) -> Wanted {
        let mut wanted = Wanted::default();
        if let Some(file) = &self.file {
            let _turn = file.repairs.turn();
            file.slots(0).filter(|slot| slot.damage().is_some()).for_each(|slot| wanted.add(slot));
        }
        wanted
    }

    /// Checks and repairs about `bytes` of values from the offset `from`, on the disk itself. Returns the next
    /// offset. At the end it tries once more to repair what was given up. Blocks.
    pub fn scrub(&self, from: u64, bytes: u64) -> Option<u64> {
        let file = self.file.as_ref()?;
        if from == 0 && !file.is_linked() {
            let file = file.path.display();
            tracing::error!(%file, "the value file was deleted; it stays in use, and the next start rebuilds it");
        }
        let mut slots = file.slots(from).peekable();
        let Some(start) = slots.peek().map(|first| first.place.offset) else {
            if file.repairs.damaged.load(Ordering::Relaxed) > 0 && !self.unrepaired().is_empty() {
                file.repair(&file.repairs.turn());
            }
            return None;
        };
        let limit = start.saturating_add(bytes.max(1));
        let slots: Vec<_> = slots.take_while(|slot| slot.place.offset < limit).collect();
        let end = slots.last()?.place.end();
        file.drop_cached(from..end);
        let mut reader = Reader::default();
        let mut trusted = slots
            .iter()
            .filter(|slot| matches!(*slot.content(), Content::InFile { .. } | Content::Cached(_)));
        if trusted.any(|slot| reader.read(slot).is_none()) {
            file.repair(&file.repairs.turn());
        }
        Some(end)
    }
}
