//! A thread that repairs rules periodically.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use base::task::Panic;

/// Time between checks. One that finds the ruleset unchanged costs a few system calls.
const REPAIR_PERIOD: Duration = Duration::from_secs(5);

/// Dropping it waits for a repair under way, so that nothing is written after the rules were removed.
pub(crate) struct Keeper(Option<(mpsc::Sender<()>, JoinHandle<()>)>);

impl Keeper {
    /// The thread has the caller's network namespace, and ends only with the keeper: a panic costs one repair.
    pub fn start(repair: impl FnMut() + Send + 'static) -> io::Result<Self> {
        Self::every(REPAIR_PERIOD, repair)
    }

    fn every(period: Duration, mut repair: impl FnMut() + Send + 'static) -> io::Result<Self> {
        let (running, stopped) = mpsc::channel();
        let thread = thread::Builder::new().name("rules".to_owned()).spawn(move || {
            while stopped.recv_timeout(period) == Err(RecvTimeoutError::Timeout) {
                if let Err(error) = catch_unwind(AssertUnwindSafe(&mut repair)).map_err(Panic::from) {
                    tracing::error!(%error, "a repair of the host's rules is left to the next check");
                }
            }
        })?;
        Ok(Self(Some((running, thread))))
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        if let Some((running, thread)) = self.0.take() {
            drop(running);
            let _ = thread.join(); // The thread catches its panics.
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_costs_one_repair() {
        let (done, repairs) = mpsc::channel();
        let mut round = 0;
        let repair = move || {
            round += 1;
            assert!(round > 1, "the first repair fails");
            let _ = done.send(round);
        };
        let _keeper = Keeper::every(Duration::from_millis(1), repair).expect("a thread");
        assert_eq!(repairs.recv(), Ok(2));
    }
}
