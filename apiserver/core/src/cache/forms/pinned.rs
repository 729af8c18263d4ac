//! The result of a conversion webhook. A reader cannot make it again in mid-response, so it moves where another
//! form would be discarded.

use std::sync::{Arc, Mutex};

use super::segment::{Record, Retention};
use super::store::{FormStore, lock};

pub struct Pinned {
    store: Arc<FormStore>,
    /// A read holds a clone, which keeps the former segment during a move.
    record: Mutex<Arc<Record>>,
}

impl Pinned {
    pub(super) fn new(store: Arc<FormStore>, record: Record) -> Self {
        Self { store, record: Mutex::new(Arc::new(record)) }
    }

    fn record(&self) -> Arc<Record> {
        lock(&self.record).clone()
    }

    pub fn length(&self) -> usize {
        self.record().length()
    }

    /// The checked form; `None` if it is damaged, or went with the whole file.
    pub fn read(&self) -> Option<Vec<u8>> {
        let record = self.record();
        let mut form = Vec::new();
        self.store.read_into(&mut form, &record.span).then_some(form)
    }

    /// Checks a form that has been in the file.
    pub fn is_intact(&self) -> bool {
        let is_only_in_memory = self.record().span.segment.state().is_only_in_memory();
        is_only_in_memory || self.read().is_some()
    }

    /// Leaves a segment that is mostly outdated, if there is room elsewhere.
    pub(super) fn leave_sparse_segment(&self) {
        let is_sparse = self.record().span.segment.state().is_sparse();
        if is_sparse
            && let Some(form) = self.read()
            && let Some(moved) = self.store.keep(&form, Retention::Pinned)
        {
            *lock(&self.record) = Arc::new(moved);
        }
    }
}
