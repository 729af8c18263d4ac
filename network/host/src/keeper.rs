//! A thread that repairs rules periodically.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Time between checks. One that finds the ruleset unchanged costs a few system calls.
const REPAIR_PERIOD: Duration = Duration::from_secs(5);

/// Dropping it waits for a repair under way, so that nothing is written after the rules were removed.
pub(crate) struct Keeper(Option<(mpsc::Sender<()>, JoinHandle<()>)>);

impl Keeper {
    /// The thread has the caller's network namespace.
    pub fn start(mut repair: impl FnMut() + Send + 'static) -> io::Result<Self> {
        let (running, stopped) = mpsc::channel();
        let thread = thread::Builder::new().name("rules".to_owned()).spawn(move || {
            while stopped.recv_timeout(REPAIR_PERIOD) == Err(RecvTimeoutError::Timeout) {
                repair();
            }
        })?;
        Ok(Self(Some((running, thread))))
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        if let Some((running, thread)) = self.0.take() {
            drop(running);
            let _ = thread.join(); // A panic has been printed.
        }
    }
}
