//! Segments: forms that were made one after the other, and that move between memory and disk together.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::scratch::Extent;
use super::seal::{Address, SealingKey, TAG_BYTES};
use crate::cache::allowance::Charge;

/// A closed segment is discarded when less than this part of it is in use. The rest is made again on demand.
const SPARSE_DIVISOR: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Retention {
    /// The form may go at any time.
    Discardable,
    /// Only a webhook can make the form again, so it goes only by damage or with the whole file.
    Pinned,
}

pub(super) struct Segment {
    number: u64,
    state: Mutex<State>,
}

/// A segment's bytes in memory. Only those of a closed segment are ever shared, with its write to the file.
pub(super) struct Resident {
    pub bytes: Vec<u8>,
    pub _charge: Charge,
}

/// A segment is in memory, in the file, in both, or discarded.
#[derive(Default)]
pub(super) struct State {
    pub memory: Option<Arc<Resident>>,
    pub extent: Option<Arc<Extent>>,
    pub length: usize,
    /// True if it was read or written since the last maintenance.
    pub was_used: bool,
    /// The number, among the store's, of the last read of this segment from the file.
    pub last_file_read: Option<u64>,
    is_closed: bool,
    live_bytes: usize,
    pinned_records: usize,
}

impl State {
    pub fn close(&mut self) {
        self.is_closed = true;
        self.discard_if_sparse();
    }

    pub fn discard(&mut self) {
        self.memory = None;
        self.extent = None;
    }

    pub fn discard_unless_pinned(&mut self) {
        if self.pinned_records == 0 {
            self.discard();
        }
    }

    pub fn is_only_in_memory(&self) -> bool {
        self.memory.is_some() && self.extent.is_none()
    }

    pub fn is_sparse(&self) -> bool {
        self.is_closed && self.live_bytes * SPARSE_DIVISOR < self.length
    }

    fn discard_if_sparse(&mut self) {
        if self.is_sparse() {
            self.discard_unless_pinned();
        }
    }
}

impl Segment {
    /// An open segment, which takes forms up to the capacity of `memory`.
    pub fn new(number: u64, memory: Resident) -> Arc<Self> {
        let state = State { memory: Some(Arc::new(memory)), ..State::default() };
        Arc::new(Self { number, state: Mutex::new(state) })
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Seals a form into the segment; `None` if that is closed or too full.
    pub fn append(
        self: &Arc<Self>,
        key: &SealingKey,
        form: &[u8],
        retention: Retention,
    ) -> Option<Record> {
        let sealed_length = form.len() + TAG_BYTES;
        let length = u32::try_from(form.len()).ok()?;
        let mut state = self.state();
        if state.is_closed {
            return None;
        }
        let bytes = &mut Arc::get_mut(state.memory.as_mut()?)?.bytes;
        if bytes.capacity() - bytes.len() < sealed_length {
            return None;
        }
        let offset = u32::try_from(bytes.len()).ok()?;
        key.seal_into(bytes, Address { segment: self.number, offset }, form);
        state.length += sealed_length;
        state.live_bytes += sealed_length;
        state.pinned_records += usize::from(retention == Retention::Pinned);
        state.was_used = true;
        Some(Record { span: Span { segment: self.clone(), offset, length }, retention })
    }
}

/// The place of a form, for one read.
#[derive(Clone)]
pub(super) struct Span {
    pub segment: Arc<Segment>,
    pub offset: u32,
    /// Without the tag.
    pub length: u32,
}

impl Span {
    pub fn address(&self) -> Address {
        Address { segment: self.segment.number, offset: self.offset }
    }

    pub fn sealed_length(&self) -> usize {
        self.length as usize + TAG_BYTES
    }
}

/// The claim of one form on its segment.
pub struct Record {
    pub(super) span: Span,
    retention: Retention,
}

impl Record {
    pub fn length(&self) -> usize {
        self.span.length as usize
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        let mut state = self.span.segment.state();
        state.live_bytes -= self.span.sealed_length();
        state.pinned_records -= usize::from(self.retention == Retention::Pinned);
        state.discard_if_sparse();
    }
}
