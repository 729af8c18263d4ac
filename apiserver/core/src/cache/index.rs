//! Secondary indexes of caches.
//!
//! The reader of an index applies the changes since the last read. So an index is never behind its
//! caches, needs no task, and costs nothing until it is used.

use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use bytes::Bytes;

use super::{Cursor, DamagedObject, Entry, Interest, ResourceCache};

/// Content of an index. A changed object is removed and inserted again.
/// The calls are made under a lock, so they may read only resident objects.
pub trait Indexed: Default {
    fn insert(&mut self, cache: &ResourceCache, key: &Bytes, entry: &Arc<Entry>);
    fn remove(&mut self, cache: &ResourceCache, key: &Bytes, entry: &Entry);
}

pub struct Index<T> {
    caches: Vec<Arc<ResourceCache>>,
    state: RwLock<Followed<T>>,
}

#[derive(Default)]
struct Followed<T> {
    /// One for each cache. `None` until the content is complete, so a panic during an update leads to
    /// a rebuild.
    cursors: Option<Vec<Cursor>>,
    /// The sum of the caches' generations, read before the last update.
    generation: u64,
    content: T,
}

impl<T: Indexed> Index<T> {
    pub fn new(cache: Arc<ResourceCache>) -> Self {
        Self::over(vec![cache])
    }

    /// One index of several resources.
    pub fn over(caches: Vec<Arc<ResourceCache>>) -> Self {
        Self { caches, state: RwLock::default() }
    }

    /// Calls `read` with the current content. It must not use this index again.
    pub fn with<R>(&self, read: impl FnOnce(&T) -> R) -> R {
        read(&self.current().content)
    }

    pub fn check_none_lost(&self) -> Result<(), DamagedObject> {
        self.caches.iter().try_for_each(|cache| cache.check_none_lost())
    }

    fn current(&self) -> RwLockReadGuard<'_, Followed<T>> {
        let read = || self.state.read().unwrap_or_else(PoisonError::into_inner);
        let state = read();
        // Generations only grow, so an equal sum means that none has changed.
        if state.cursors.is_some() && state.generation == self.generation() {
            return state;
        }
        drop(state);
        {
            let mut state = self.state.write().unwrap_or_else(PoisonError::into_inner);
            self.update(&mut state);
        }
        read()
    }

    fn generation(&self) -> u64 {
        self.caches.iter().map(|cache| cache.generation()).sum()
    }

    fn update(&self, Followed { cursors, generation, content }: &mut Followed<T>) {
        *generation = self.generation();
        *cursors = cursors.take().and_then(|cursors| {
            let caches = self.caches.iter().zip(cursors);
            caches.map(|(cache, cursor)| follow(content, cache, cursor)).collect()
        });
        if cursors.is_none() {
            *content = T::default();
            *cursors = Some(self.caches.iter().map(|cache| load(content, cache)).collect());
        }
    }
}

/// Applies the changes after `cursor`. `None` if the cache no longer has them.
fn follow(content: &mut impl Indexed, cache: &ResourceCache, mut cursor: Cursor) -> Option<Cursor> {
    loop {
        let (changes, next) = cache.changes(cursor).ok()?;
        if changes.is_empty() {
            return Some(next);
        }
        for change in &changes {
            if let Some(previous) = &change.previous {
                content.remove(cache, &change.key, previous);
            }
            if let Some(current) = &change.current {
                content.insert(cache, &change.key, current);
            }
        }
        cursor = next;
    }
}

fn load(content: &mut impl Indexed, cache: &ResourceCache) -> Cursor {
    let (snapshot, cursor) = cache.snapshot_and_cursor(0, &Interest::Everything);
    for (key, entry) in &snapshot.objects {
        content.insert(cache, key, entry);
    }
    cursor
}
