//! Secondary indexes of a cache.
//!
//! The reader of an index applies the changes since the last read. So an index is never behind its
//! cache, needs no task, and costs nothing until it is used.

use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use bytes::Bytes;

use super::{Cursor, Entry, ResourceCache};

/// Content of an index. A changed object is removed and inserted again.
pub trait Indexed: Default {
    fn insert(&mut self, cache: &ResourceCache, key: &Bytes, entry: &Arc<Entry>);
    fn remove(&mut self, cache: &ResourceCache, key: &Bytes, entry: &Entry);
}

pub struct Index<T> {
    cache: Arc<ResourceCache>,
    state: RwLock<Followed<T>>,
}

#[derive(Default)]
struct Followed<T> {
    /// `None` until the content is complete, so a panic during an update leads to a rebuild.
    cursor: Option<Cursor>,
    /// The cache's generation, read before the last update.
    generation: u64,
    content: T,
}

impl<T: Indexed> Index<T> {
    pub fn new(cache: Arc<ResourceCache>) -> Self {
        Self { cache, state: RwLock::default() }
    }

    /// Calls `read` with the current content. It must not use this index again.
    pub fn with<R>(&self, read: impl FnOnce(&T) -> R) -> R {
        read(&self.current().content)
    }

    fn current(&self) -> RwLockReadGuard<'_, Followed<T>> {
        let read = || self.state.read().unwrap_or_else(PoisonError::into_inner);
        let generation = self.cache.generation();
        let state = read();
        if state.cursor.is_some() && state.generation >= generation {
            return state;
        }
        drop(state);
        {
            let mut state = self.state.write().unwrap_or_else(PoisonError::into_inner);
            self.update(&mut state);
            state.generation = generation;
        }
        read()
    }

    fn update(&self, state: &mut Followed<T>) {
        while let Some(Ok((changes, next))) = state.cursor.take().map(|at| self.cache.changes(at)) {
            for change in &changes {
                if let Some(previous) = &change.previous {
                    state.content.remove(&self.cache, &change.key, previous);
                }
                if let Some(current) = &change.current {
                    state.content.insert(&self.cache, &change.key, current);
                }
            }
            state.cursor = Some(next);
            if changes.is_empty() {
                return;
            }
        }
        let (snapshot, cursor) = self.cache.snapshot_and_cursor(0);
        state.content = T::default();
        for (key, entry) in &snapshot.objects {
            state.content.insert(&self.cache, key, entry);
        }
        state.cursor = Some(cursor);
    }
}
