//! The bound on checked values that stay in memory.
//!
//! Each value holds its own bytes, so a hit touches nothing that is shared. The oldest leaves first: a hot
//! one returns after two reads from the page cache.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use bytes::Bytes;

use super::slot::{Content, Slot};

/// Memory that a cached value takes beside its bytes.
const OVERHEAD_BYTES: u64 = 64;

#[derive(Debug)]
pub(super) struct Cache {
    share: u64,
    queue: Mutex<Queue>,
    resident: AtomicU64,
}

/// The admitted values with their sizes. One that was dropped counts until its turn to leave.
#[derive(Debug, Default)]
struct Queue {
    slots: VecDeque<(Weak<Slot>, u64)>,
    bytes: u64,
}

impl Cache {
    pub(super) fn new(share: u64) -> Self {
        Self { share, queue: Mutex::default(), resident: AtomicU64::new(0) }
    }

    pub(super) fn admit(&self, slot: &Arc<Slot>, bytes: &Bytes) {
        let size = bytes.len() as u64 + OVERHEAD_BYTES;
        let cache = |content: &Content| {
            matches!(content, Content::InFile { .. }).then(|| Content::Cached(bytes.clone()))
        };
        if size > self.share / 2 || !slot.update(cache) {
            return;
        }
        let mut evicted = Vec::new();
        let mut queue = self.queue();
        if queue.slots.is_empty() {
            slot.file.upkeep.wake();
        }
        queue.slots.push_back((Arc::downgrade(slot), size));
        queue.bytes += size;
        while queue.bytes > self.share
            && let Some((oldest, size)) = queue.slots.pop_front()
        {
            queue.bytes -= size;
            evicted.extend(oldest.upgrade());
        }
        drop(queue);
        evicted.into_iter().for_each(evict);
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue().slots.is_empty()
    }

    pub(super) fn clear(&self) {
        let queue = std::mem::take(&mut *self.queue());
        queue.slots.into_iter().filter_map(|(slot, _)| slot.upgrade()).for_each(evict);
    }

    /// Records a change of the bytes that one value has in memory.
    pub(super) fn count(&self, before: u64, after: u64) {
        if before != after {
            self.resident.fetch_add(after.wrapping_sub(before), Ordering::Relaxed);
        }
    }

    pub(super) fn resident_bytes(&self) -> u64 {
        self.resident.load(Ordering::Relaxed)
    }
}

fn evict(slot: Arc<Slot>) {
    slot.update(|content| matches!(content, Content::Cached(_)).then_some(Content::COLD));
}
