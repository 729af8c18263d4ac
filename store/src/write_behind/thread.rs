//! The write-behind thread.

use std::io;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::checkpoint::Database;
use super::mailbox::{Mail, Mailbox, View};
use crate::work;

/// The thread rests so many times as long as a checkpoint took, which leaves the disk and the
/// processors to a lasting load. The limit bounds the tail of the log.
const REST_FACTOR: u32 = 20;
const MAX_REST: Duration = Duration::from_secs(30);

/// The rest after a failure, and its factor for each leaked tree. One holds some 80 descriptors and
/// two threads, and this allows eight in a year.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
const LEAK_FACTOR: u32 = 8;

/// A handle to the thread.
#[derive(Debug)]
pub struct BackgroundWriter {
    mailbox: Arc<Mailbox>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl BackgroundWriter {
    /// Starts writing the views in `mailbox` to `database`.
    pub fn start(database: Database, mailbox: Arc<Mailbox>) -> io::Result<Self> {
        let writer = Writer::new(database, Arc::clone(&mailbox));
        let thread =
            std::thread::Builder::new().name("store-behind".into()).spawn(move || writer.run())?;
        Ok(Self { mailbox, thread: Mutex::new(Some(thread)) })
    }

    /// Removes the database's files, whose free space holds former values, and lets go of the values
    /// that it names. A new database follows. Does not return after [`BackgroundWriter::stop`].
    pub async fn erase(&self) -> io::Result<()> {
        self.mailbox.erase().await.map_err(io::Error::other)?
    }

    /// Writes the last state, closes the value file and ends the thread.
    pub async fn stop(&self) {
        self.mailbox.close();
        let thread = self.thread.lock().expect("no code panics while it holds the handle").take();
        if let Some(thread) = thread {
            let joined = work::blocking(move || thread.join()).await;
            if !matches!(joined, Ok(Ok(()))) {
                tracing::warn!("writing state behind ended abnormally");
            }
        }
    }
}

/// A member that is dropped without a stop no longer has the lock of its directory.
impl Drop for BackgroundWriter {
    fn drop(&mut self) {
        self.mailbox.abandon();
    }
}

pub(super) struct Writer {
    database: Database,
    mailbox: Arc<Mailbox>,
    /// True if the last checkpoint failed, so that a lasting failure is logged once.
    is_failing: bool,
}

impl Writer {
    pub(super) fn new(database: Database, mailbox: Arc<Mailbox>) -> Self {
        Self { database, mailbox, is_failing: false }
    }

    fn run(mut self) {
        work::lower_priority();
        let mut rest = Duration::ZERO;
        loop {
            match self.mailbox.wait(rest) {
                Mail::Due(view) => rest = self.checkpoint(&view),
                Mail::Erase(caller) => {
                    // The caller may have gone away.
                    drop(caller.send(self.database.erase()));
                    self.mailbox.note_erased();
                    if !self.is_failing {
                        rest = Duration::ZERO;
                    }
                }
                Mail::Closed(last) => {
                    if let Some(view) = last {
                        self.checkpoint(&view);
                    }
                    // Before the state on disk is dropped, which would free its values.
                    return self.database.values.close();
                }
            }
            base::memory::release();
        }
    }

    /// Leaves the database with the state of `view`, or removes it. Returns the time to rest.
    pub(super) fn checkpoint(&mut self, view: &View) -> Duration {
        let (begun, leaks) = (Instant::now(), self.database.leaks);
        // A full disk has its own alarm.
        if self.database.values.can_be_recorded() {
            let written = self.database.checkpoint(view);
            let was_failing = std::mem::replace(&mut self.is_failing, written.is_err());
            let Err(error) = written else {
                self.mailbox.flushes.record(begun.elapsed());
                return (begun.elapsed() * REST_FACTOR).min(MAX_REST);
            };
            if !was_failing {
                tracing::warn!(%error, "cannot write the state to sled; it is tried again later");
            }
        }
        self.database.discard();
        self.mailbox.note_erased();
        match self.database.leaks > leaks {
            true => RETRY_PAUSE * LEAK_FACTOR.saturating_pow(self.database.leaks),
            false => RETRY_PAUSE,
        }
    }
}
