//! Parts of objects of which a process has one copy, however many replicas, revisions and caches have them.
//!
//! A table finds a value by the hash of its JSON, and has an entry only for as long as somebody has the value.
//! Rejected: one cache for scheduler and controllers, which have their own users, Leases and restarts.

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::fmt;
use std::hash::BuildHasher;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError, Weak};

use base::spare::Spare;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::cache::HASHER;

type Table = HashMap<u64, Weak<dyn Any + Send + Sync>>;

/// No value may be dropped under the lock, because its drop takes the lock.
fn table() -> MutexGuard<'static, Table> {
    static TABLE: LazyLock<Mutex<Table>> = LazyLock::new(Mutex::default);
    TABLE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A value that can be shared.
pub trait Part: Clone + PartialEq + Serialize + Send + Sync + 'static {}

impl<T: Clone + PartialEq + Serialize + Send + Sync + 'static> Part for T {}

/// A value that shares its memory with all equal ones. A change goes to a copy, which is not shared.
#[derive(Clone)]
pub struct Shared<T>(Arc<Entry<T>>);

#[derive(Clone)]
struct Entry<T> {
    hash: u64,
    value: T,
}

impl<T> Drop for Entry<T> {
    fn drop(&mut self) {
        forget(self.hash);
    }
}

/// Removes the table's entry for `hash`, unless its value is still in use.
fn forget(hash: u64) {
    let mut table = table();
    if table.get(&hash).is_some_and(|known| known.strong_count() == 0) {
        table.remove(&hash);
        table.release_spare();
    }
}

impl<T: Part> Shared<T> {
    /// The first of its kind is cloned, which leaves the spare capacity of its lists behind.
    pub fn of(value: &T) -> Self {
        // The hash only proposes a value; one without JSON is still compared.
        let hash = HASHER.hash_one((TypeId::of::<T>(), serde_json::to_vec(value).ok()));
        let own = || Arc::new(Entry { hash, value: value.clone() });
        let mut table = table();
        let Some(known) = table.get(&hash).and_then(Weak::upgrade) else {
            let entry = own();
            let weak: Weak<Entry<T>> = Arc::downgrade(&entry);
            table.insert(hash, weak);
            return Self(entry);
        };
        drop(table);
        let equal = known.downcast::<Entry<T>>().ok().filter(|known| known.value == *value);
        Self(equal.unwrap_or_else(own))
    }
}

impl<T: Part> From<T> for Shared<T> {
    fn from(value: T) -> Self {
        Self::of(&value)
    }
}

impl<T: Part + Default> Default for Shared<T> {
    fn default() -> Self {
        T::default().into()
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.value
    }
}

impl<T: Clone> DerefMut for Shared<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut Arc::make_mut(&mut self.0).value
    }
}

impl<T: PartialEq> PartialEq for Shared<T> {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0.value == other.0.value
    }
}

impl<T: fmt::Debug> fmt::Debug for Shared<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0.value, f)
    }
}

impl<'de, T: Part + Deserialize<'de>> Deserialize<'de> for Shared<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(|value| Self::of(&value))
    }
}

impl<T: Serialize> Serialize for Shared<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.value.serialize(serializer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_values_have_one_copy_until_the_last_is_gone() {
        let value = vec!["of this test alone".to_owned()];
        let (one, other) = (Shared::of(&value), Shared::of(&value));
        assert!(Arc::ptr_eq(&one.0, &other.0));
        let hash = one.0.hash;
        drop(one);
        assert!(table().contains_key(&hash));
        drop(other);
        assert!(!table().contains_key(&hash));
    }

    #[test]
    fn a_change_reaches_no_other_holder() {
        let (mut first, mut last) = (Shared::of(&vec![1]), Shared::of(&vec![1]));
        first.push(2);
        assert_eq!((&first[..], &last[..]), (&[1, 2][..], &[1][..]));
        last.push(3);
        assert_eq!(*Shared::of(&vec![1]), [1]);
    }
}
