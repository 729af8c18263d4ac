//! The thread that gives free blocks of the value file back. After a compaction that can take many seconds,
//! most of all on a disk that discards each hole.

use std::io;
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::thread::{self, Thread};
use std::time::Duration;

use super::file::ValueFile;
use crate::work;

/// Neighbours that are freed during this pause make one hole.
const PAUSE: Duration = Duration::from_millis(20);

/// The file's side of the thread.
#[derive(Debug, Default)]
pub(super) struct Holes {
    /// Locked while the thread uses the file.
    file: Arc<Mutex<Weak<ValueFile>>>,
    /// Unset if work is done in line.
    thread: OnceLock<Thread>,
}

impl Holes {
    pub(super) fn start(&self, file: Weak<ValueFile>) -> io::Result<()> {
        if !work::is_in_line() {
            self.point_at(file);
            let file = Arc::clone(&self.file);
            let spawned =
                thread::Builder::new().name("store-holes".into()).spawn(move || run(&file))?;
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

impl Drop for Holes {
    fn drop(&mut self) {
        self.wake();
    }
}

fn run(file: &Mutex<Weak<ValueFile>>) {
    loop {
        thread::park();
        {
            let held = file.lock().unwrap_or_else(PoisonError::into_inner);
            let Some(file) = held.upgrade() else { return };
            file.give_back();
        }
        thread::sleep(PAUSE);
    }
}
