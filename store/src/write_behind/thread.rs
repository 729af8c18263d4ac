//! The write-behind thread.

use std::io;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use tokio::sync::watch;

use super::checkpoint::Database;
use super::mailbox::{Mail, Mailbox, View};
use super::patience::{INTERVAL, wait_for_pause};

/// Failed checkpoints after which none is tried. Each leaks an engine with its descriptors.
const MAX_FAILURES: usize = 3;

/// A handle to the thread.
#[derive(Debug)]
pub struct BackgroundWriter {
    mailbox: Arc<Mailbox>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl BackgroundWriter {
    /// Starts writing the views in `mailbox` to `database`. `failed` is told if values cannot be synced.
    pub fn start(
        database: Database,
        mailbox: Arc<Mailbox>,
        failed: watch::Sender<Option<String>>,
    ) -> io::Result<Self> {
        let writer = Writer {
            database,
            mailbox: Arc::clone(&mailbox),
            failed,
            failures: 0,
            last: Duration::ZERO,
        };
        let thread =
            std::thread::Builder::new().name("store-behind".into()).spawn(move || writer.run())?;
        Ok(Self { mailbox, thread: Mutex::new(Some(thread)) })
    }

    /// Removes the database's files, whose free space holds former values, and lets go of the values
    /// that it names. Does not return after [`BackgroundWriter::stop`].
    pub async fn erase(&self) -> io::Result<()> {
        self.mailbox.erase().await.map_err(io::Error::other)?
    }

    /// Writes the last state, closes the value file and ends the thread.
    pub async fn stop(&self) {
        self.mailbox.close();
        let thread = self.thread.lock().expect("no code panics while it holds the handle").take();
        if let Some(thread) = thread {
            let joined = tokio::task::spawn_blocking(move || thread.join()).await;
            if !matches!(joined, Ok(Ok(()))) {
                tracing::warn!("writing state behind ended abnormally");
            }
        }
    }
}

struct Writer {
    database: Database,
    mailbox: Arc<Mailbox>,
    failed: watch::Sender<Option<String>>,
    failures: usize,
    /// The duration of the last checkpoint.
    last: Duration,
}

impl Writer {
    fn run(mut self) {
        // A pause in the writes may be full of reads.
        crate::work::lower_priority();
        loop {
            match self.mailbox.wait() {
                Mail::Due => {
                    if let Some(view) = self.wait_out_burst() {
                        self.checkpoint(&view);
                    }
                    base::memory::release();
                }
                Mail::Erase(caller) => {
                    // The caller may have gone away.
                    drop(caller.send(self.database.erase()));
                    self.mailbox.note_erased();
                }
                Mail::Closed(last) => {
                    if let Some(view) = last {
                        self.checkpoint(&view);
                    }
                    // Before the state on disk is dropped, which would free its values.
                    return self.database.values.close();
                }
            }
        }
    }

    /// Takes the latest view when the store is not busy, or has been for long. `None` if other mail
    /// comes first.
    fn wait_out_burst(&self) -> Option<View> {
        wait_for_pause(self.last, || self.mailbox.count_entries(INTERVAL))?;
        self.mailbox.take()
    }

    /// Leaves the database with the state of `view`, or removes it.
    fn checkpoint(&mut self, view: &View) {
        let is_useful = view.state.size() >= self.mailbox.tuning.least_bytes
            && self.database.values.can_be_recorded()
            && self.failures < MAX_FAILURES;
        if !is_useful {
            return self.database.discard();
        }
        let begun = Instant::now();
        if let Err(error) = self.database.values.sync() {
            // The kernel may now drop pages that never reached the disk. A start rebuilds them.
            self.failures = MAX_FAILURES;
            self.database.discard();
            self.failed.send_modify(|failed| {
                failed.get_or_insert_with(|| error.to_string());
            });
            return;
        }
        match self.database.checkpoint(view) {
            Ok(()) => self.mailbox.flushes.record(begun.elapsed()),
            Err(error) => {
                tracing::warn!(%error, "the state is not on disk; the next start replays the log");
                self.failures += 1;
                self.database.discard();
            }
        }
        self.last = begun.elapsed();
    }
}
