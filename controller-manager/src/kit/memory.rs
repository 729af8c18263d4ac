//! State that a controller keeps per object between reconciles, and may lose at a restart.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use base::spare::Spare;
use client::ObjectKey;

use crate::objects::Light;

/// Each value is stored with its object's uid: a new object of the same name starts afresh.
#[derive(Default)]
pub struct Memory<T>(Mutex<HashMap<ObjectKey, (String, T)>>);

impl<T: Clone + Default> Memory<T> {
    pub fn get(&self, object: &impl Light) -> T {
        match lock(&self.0).get(&ObjectKey::of(object)) {
            Some((uid, value)) if uid == object.uid() => value.clone(),
            _ => T::default(),
        }
    }

    pub fn set(&self, object: &impl Light, value: T) {
        lock(&self.0).insert(ObjectKey::of(object), (object.uid().to_owned(), value));
    }

    pub fn forget(&self, key: &ObjectKey) {
        let mut values = lock(&self.0);
        values.remove(key);
        values.release_spare();
    }
}

/// Locks state that stays usable after a reconcile has panicked.
pub fn lock<T>(state: &Mutex<T>) -> MutexGuard<'_, T> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}
