//! One value in the file: what its handles share.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use bytes::Bytes;

use super::file::ValueFile;
use super::sums::Digest;
use crate::types::{Damaged, Stored, Value};

/// The position and checksum of a value in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub offset: u64,
    pub length: u32,
    /// CRC32C.
    pub checksum: u32,
}

impl Place {
    pub fn end(self) -> u64 {
        self.offset.saturating_add(self.length.into())
    }

    pub(super) fn matches(self, bytes: &[u8]) -> bool {
        if failpoint!(FailedWriteBackServed) && bytes.iter().all(|byte| *byte == 0) {
            return true;
        }
        Digest::of(bytes) == Digest::at(self) || failpoint!(RotServed)
    }
}

/// The place of a value; `None` if it is in memory only.
pub fn place_of(value: &Value) -> Option<Place> {
    value.handle::<Slot>().filter(|slot| slot.content().is_in_file()).map(|slot| slot.place)
}

/// True if a value is damaged, and the search for a copy was given up.
pub fn is_lost(value: &Value) -> bool {
    value.handle::<Slot>().is_some_and(|slot| slot.damage() == Some(Damage::Lost))
}

/// The whereabouts of a value's bytes.
pub(super) enum Content {
    /// Its batch is about to be written.
    Unwritten(Bytes),
    InFile {
        was_read: bool,
    },
    Cached(Bytes),
    Damaged(Damage),
    /// It has given up its place, because the disk refused it or the place is to be erased.
    Detached(Result<Bytes, Damaged>),
}

/// The state of a damaged value's repair.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Damage {
    Sought {
        since: Instant,
    },
    /// No copy was found, and it is compacted: a reader that begins again does not need it.
    Obsolete,
    Lost,
}

impl Content {
    pub(super) const COLD: Self = Self::InFile { was_read: false };

    pub(super) fn is_in_file(&self) -> bool {
        matches!(self, Self::InFile { .. } | Self::Cached(_) | Self::Damaged(_))
    }

    fn resident_bytes(&self) -> u64 {
        match self {
            Self::Cached(bytes) | Self::Detached(Ok(bytes)) => bytes.len() as u64,
            _ => 0,
        }
    }
}

pub(super) struct Slot {
    pub(super) file: Arc<ValueFile>,
    pub(super) place: Place,
    fingerprint: AtomicU64,
    /// Locked before the file's extents, and never together with the cache's queue.
    content: Mutex<Content>,
}

impl Slot {
    pub(super) fn new(file: &Arc<ValueFile>, place: Place, content: Content) -> Arc<Self> {
        let (file, content) = (Arc::clone(file), Mutex::new(content));
        Arc::new(Self { file, place, fingerprint: AtomicU64::new(0), content })
    }

    pub(super) fn into_value(self: Arc<Self>) -> Value {
        let length = self.place.length as usize;
        Value::stored(self, length)
    }

    /// Takes the fingerprint of the value, before anybody reads it.
    pub(super) fn identify(&self, bytes: &[u8]) {
        self.set_fingerprint(self.file.key().fingerprint(bytes));
    }

    pub(super) fn set_fingerprint(&self, fingerprint: u64) {
        self.fingerprint.store(fingerprint, Ordering::Relaxed);
    }

    pub(super) fn fingerprint(&self) -> u64 {
        self.fingerprint.load(Ordering::Relaxed)
    }

    pub(super) fn content(&self) -> MutexGuard<'_, Content> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the content if `change` gives another, and returns true then.
    pub(super) fn update(&self, change: impl FnOnce(&Content) -> Option<Content>) -> bool {
        let mut content = self.content();
        let Some(new) = change(&content) else { return false };
        self.file.cache.count(content.resident_bytes(), new.resident_bytes());
        if matches!(new, Content::Detached(_)) && !matches!(*content, Content::Detached(_)) {
            self.file.free(self.place);
        }
        *content = new;
        true
    }

    pub(super) fn damage(&self) -> Option<Damage> {
        match *self.content() {
            Content::Damaged(damage) => Some(damage),
            _ => None,
        }
    }

    /// The bytes, without a repair. `None` if they are damaged and nobody has noticed yet.
    pub(super) fn try_read(&self) -> Option<Result<Bytes, Damaged>> {
        self.look().ok().or_else(|| self.file.read(self.place).map(Ok))
    }

    /// The outcome of a read if it needs no file. Otherwise the error is true from the second read on.
    fn look(&self) -> Result<Result<Bytes, Damaged>, bool> {
        match &mut *self.content() {
            Content::InFile { was_read } => Err(std::mem::replace(was_read, true)),
            Content::Unwritten(bytes) | Content::Cached(bytes) => Ok(Ok(bytes.clone())),
            Content::Detached(outcome) => Ok(outcome.clone()),
            Content::Damaged(Damage::Lost) => Ok(Err(Damaged::Lost)),
            Content::Damaged(_) => Ok(Err(Damaged::Repairing)),
        }
    }

    /// Writes a good copy to the value's place. Returns false if the disk does not take it; it then stays in memory.
    pub(super) fn restore(&self, copy: &[u8]) -> bool {
        let mut is_written = true;
        self.update(|content| {
            content.is_in_file().then(|| {
                is_written = self.file.rewrite(self.place, copy);
                match is_written {
                    true => Content::COLD,
                    false => Content::Detached(Ok(Bytes::copy_from_slice(copy))),
                }
            })
        });
        is_written
    }

    /// Moves the value to the heap, and frees its place.
    pub(super) fn detach(&self) {
        let outcome = self.file.read_repaired(self);
        self.update(|content| content.is_in_file().then_some(Content::Detached(outcome)));
    }
}

impl Stored for Slot {
    fn read(self: Arc<Self>) -> Result<Bytes, Damaged> {
        let was_read = match self.look() {
            Ok(Err(Damaged::Repairing)) => return self.file.await_repair(&self),
            Ok(outcome) => return outcome,
            Err(was_read) => was_read,
        };
        let Some(bytes) = self.file.read(self.place) else { return self.file.await_repair(&self) };
        // Most values are read once, by a watcher.
        if was_read {
            self.file.cache.admit(&self, &bytes);
        }
        Ok(bytes)
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.update(|_| Some(Content::Detached(Err(Damaged::Lost))));
    }
}
