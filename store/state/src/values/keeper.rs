//! The way into the value file.

use std::sync::Arc;

use bytes::Bytes;

use super::home::Values;
use super::slot::{Content, Slot};
use crate::types::Value;

/// Values of fewer bytes stay on the heap: they are smaller than their key's part of the index.
const SMALL_BYTES: usize = 256;

/// Bytes of values after which they are written without being asked.
const BATCH_BYTES: usize = 1 << 20;

/// Collects values, so that many take one write. The default leaves them on the heap.
#[derive(Default)]
pub struct Keeper {
    values: Values,
    unwritten: Vec<(Arc<Slot>, Bytes)>,
    bytes: usize,
}

impl Keeper {
    pub fn new(values: &Values) -> Self {
        Self { values: values.clone(), unwritten: Vec::new(), bytes: 0 }
    }

    /// A value that the store can keep. It is readable at once, and leaves memory with the next flush.
    pub fn keep(&mut self, bytes: Bytes) -> Value {
        if bytes.len() < SMALL_BYTES {
            // A slice would pin its whole command.
            return Bytes::copy_from_slice(&bytes).into();
        }
        let Some(slot) = self.values.file.as_ref().and_then(|file| file.allocate(&bytes)) else {
            return bytes.into();
        };
        let earlier = self.unwritten.last().filter(|_| failpoint!(ValuesExchanged));
        let value = Arc::clone(earlier.map_or(&slot, |(earlier, _)| earlier)).into_value();
        self.bytes += bytes.len();
        self.unwritten.push((slot, bytes));
        if self.bytes >= BATCH_BYTES {
            self.flush();
        }
        value
    }

    /// Writes the values to the page cache. Cannot fail: those that the disk refuses stay on the heap.
    pub fn flush(&mut self) {
        if self.unwritten.is_empty() {
            return;
        }
        let is_written = self.values.write(&self.unwritten, std::mem::take(&mut self.bytes));
        for (slot, bytes) in std::mem::take(&mut self.unwritten) {
            slot.update(|_| match is_written {
                true => Some(Content::COLD),
                false => Some(Content::Detached(Ok(Bytes::copy_from_slice(&bytes)))),
            });
        }
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        self.flush();
    }
}

impl std::fmt::Debug for Keeper {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "Keeper({} bytes)", self.bytes)
    }
}
