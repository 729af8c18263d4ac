//! New caches between the start of their load and their first use.
//!
//! The task that wants the caches reads their objects at one revision. The reflector goes on meanwhile, and notes
//! the changes that they miss. It applies those when it takes the caches over.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use store_contract::Event;

use super::Caches;
use super::reflector::cache_of;

pub struct Loading {
    pub caches: Caches,
    /// The last event of each key, so a busy object takes no more room than another.
    missed: Mutex<HashMap<Bytes, Event>>,
}

impl Loading {
    pub(super) fn new(caches: Caches) -> Self {
        Self { caches, missed: Mutex::default() }
    }

    fn missed(&self) -> MutexGuard<'_, HashMap<Bytes, Event>> {
        self.missed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn note(&self, events: &[Event]) {
        for event in events.iter().filter(|event| cache_of(&self.caches, &event.kv.key).is_some()) {
            self.missed().insert(event.kv.key.clone(), Event { prev_kv: None, ..event.clone() });
        }
    }

    pub(super) fn take_missed(&self) -> Vec<Event> {
        self.missed().drain().map(|(_, event)| event).collect()
    }
}
