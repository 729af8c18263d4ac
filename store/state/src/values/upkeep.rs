//! The thread that empties the cache, and gives free blocks of the value file back. After a compaction that can
//! take many seconds, most of all on a disk that discards each hole.

use std::io;
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use super::file::ValueFile;
use crate::work;

/// Neighbours that are freed during this pause make one hole.
const PAUSE: Duration = Duration::from_millis(20);

/// Time after which the cache is emptied, so that an idle member keeps none. The page cache still has the values.
const CACHE_TIME: Duration = Duration::from_secs(10);

/// The file's side of the thread.
#[derive(Debug, Default)]
pub(super) struct Upkeep {
    /// Locked while the thread uses the file.
    file: Arc<Mutex<Weak<ValueFile>>>,
    /// Unset if work is done in line.
    thread: OnceLock<Thread>,
}

impl Upkeep {
    pub(super) fn start(&self, file: Weak<ValueFile>) -> io::Result<()> {
        if !work::is_in_line() {
            self.point_at(file);
            let file = Arc::clone(&self.file);
            let spawned =
                thread::Builder::new().name("store-values".into()).spawn(move || run(&file))?;
            self.thread.get_or_init(|| spawned.thread().clone());
        }
        Ok(())
    }

    /// Ends the thread. It does not touch the file after this returns.
    pub(super) fn stop(&self) {
        self.point_at(Weak::new());
        self.wake();
    }

    fn point_at(&self, file: Weak<ValueFile>) {
        *self.file.lock().unwrap_or_else(PoisonError::into_inner) = file;
    }

    pub(super) fn is_in_line(&self) -> bool {
        self.thread.get().is_none()
    }

    pub(super) fn wake(&self) {
        if let Some(thread) = self.thread.get() {
            thread.unpark();
        }
    }
}

impl Drop for Upkeep {
    fn drop(&mut self) {
        self.wake();
    }
}

fn run(file: &Mutex<Weak<ValueFile>>) {
    let mut cached_since: Option<Instant> = None;
    loop {
        match cached_since {
            Some(since) => thread::park_timeout(CACHE_TIME.saturating_sub(since.elapsed())),
            None => thread::park(),
        }
        {
            let held = file.lock().unwrap_or_else(PoisonError::into_inner);
            let Some(file) = held.upgrade() else { return };
            file.give_back();
            if cached_since.take_if(|since| since.elapsed() >= CACHE_TIME).is_some() {
                file.cache.clear();
            }
            if !file.cache.is_empty() {
                cached_since.get_or_insert_with(Instant::now);
            }
        }
        thread::sleep(PAUSE);
    }
}
