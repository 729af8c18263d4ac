//! The reads that a test repeats while it waits for its controller.
//!
//! They serve twice. A test that polls is not blocked in a write, so a write that is held meanwhile is the
//! controller's, even if both share a connection. And a test whose poll is held waits longer than it meant to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use apiserver::intercept::Request;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

/// Longest pause between two reads of one path that count as polling.
const MAX_INTERVAL: Duration = Duration::from_secs(3);
/// Time for a controller that reads without a cache to finish what it was doing when the test began to write.
const SETTLING: Duration = Duration::from_millis(200);
/// Wait for a poll. Few tests poll less often than once a second.
const POLL_TIMEOUT: Duration = Duration::from_millis(1200);
/// Time that a controller gets after its last fault or retry: client-go lists again within two seconds.
const RECOVERY: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// Paths beyond this make the old ones go.
const MAX_PATHS: usize = 4096;

/// User, verb and path.
type Key = (String, String, String);

#[derive(Default)]
pub struct Polls {
    state: Mutex<State>,
    /// Has a receiver for each poll that is held.
    held: watch::Sender<()>,
    /// Changes at each poll.
    polled: watch::Sender<()>,
    /// Longest wait for a controller to recover. Unset if polls are never held.
    patience: OnceLock<Duration>,
}

#[derive(Default)]
struct State {
    reads: BTreeMap<Key, Instant>,
    /// Requests that a fault has failed, and that have not come again.
    failed: BTreeSet<Key>,
    /// The failed requests whose answer was lost.
    stored: BTreeSet<Key>,
    /// Time of the last fault, or of the retry after it.
    disturbed: Option<Instant>,
}

fn key(request: &Request) -> Key {
    (request.user.clone(), request.verb.clone(), request.path.clone())
}

impl Polls {
    pub fn be_patient(&self, patience: Duration) {
        self.patience.get_or_init(|| patience);
    }

    pub fn note_fault(&self, request: &Request, has_failed: bool) {
        let mut state = self.state();
        state.disturbed = Some(Instant::now());
        if has_failed && state.failed.len() < MAX_PATHS {
            state.failed.insert(key(request));
            state.stored.remove(&key(request));
        }
    }

    /// Notes a request. With patience, a test's poll is held until the controller has had time to recover.
    pub async fn admit(&self, request: &Request, may_be_tests: bool) {
        if self.state().is_poll(request) && may_be_tests {
            self.polled.send_replace(());
            let _held = self.held.subscribe();
            self.until_recovered().await;
        }
    }

    /// A controller may see in its cache that a write was stored, and so need not repeat it.
    pub fn note_stored(&self, request: &Request) {
        let mut state = self.state();
        if state.stored.len() < MAX_PATHS {
            state.stored.insert(key(request));
        }
    }

    pub fn awaits_retry(&self) -> bool {
        let state = self.state();
        !state.failed.is_subset(&state.stored)
    }

    /// Returns at once without patience.
    pub async fn until_recovered(&self) {
        let (Some(&patience), begun) = (self.patience.get(), Instant::now()) else { return };
        while begun.elapsed() < patience && self.state().is_recovering(patience) {
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// Holds its caller's request for a moment, and returns true if the test has polled meanwhile.
    pub async fn is_test_waiting(&self) -> bool {
        sleep(SETTLING).await;
        let mut polled = self.polled.subscribe();
        self.held.receiver_count() > 0 || timeout(POLL_TIMEOUT, polled.changed()).await.is_ok()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn is_poll(&mut self, request: &Request) -> bool {
        let (key, now) = (key(request), Instant::now());
        if self.failed.remove(&key) {
            self.stored.remove(&key);
            self.disturbed = Some(now);
            return false;
        }
        if !matches!(request.verb.as_str(), "get" | "list") || request.resource == "leases" {
            return false;
        }
        if self.reads.len() >= MAX_PATHS {
            self.reads.clear();
        }
        self.reads.insert(key, now).is_some_and(|before| now - before < MAX_INTERVAL)
    }

    fn is_recovering(&self, patience: Duration) -> bool {
        let needed = if self.failed.is_empty() { RECOVERY.min(patience) } else { patience };
        self.disturbed.is_some_and(|at| at.elapsed() < needed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::rule::tests::request;

    #[tokio::test(start_paused = true)]
    async fn only_a_repeated_read_shows_that_the_test_waits() {
        for (reads, expected) in [(0, false), (1, false), (2, true)] {
            let polls = Polls::default();
            let test = async {
                for _ in 0..reads {
                    polls.admit(&request("get", ""), true).await;
                    sleep(Duration::from_secs(1)).await;
                }
            };
            assert_eq!(tokio::join!(polls.is_test_waiting(), test).0, expected, "{reads}");
        }
    }

    #[tokio::test]
    async fn a_lost_answer_excuses_no_later_refusal() {
        let (polls, write) = (Polls::default(), request("update", ""));
        polls.note_fault(&write, true);
        polls.note_stored(&write);
        assert!(!polls.awaits_retry());
        polls.admit(&write, false).await;
        polls.note_fault(&write, true);
        assert!(polls.awaits_retry());
    }

    #[tokio::test(start_paused = true)]
    async fn a_poll_is_held_until_the_failed_request_has_come_again_or_the_patience_ends() {
        for (retry, held) in [(20, 25), (100, 70)] {
            let (polls, begun) = (Polls::default(), Instant::now());
            polls.be_patient(Duration::from_secs(70));
            polls.note_fault(&request("update", ""), true);
            let test = async {
                for _ in 0..2 {
                    polls.admit(&request("get", ""), true).await;
                }
                begun.elapsed().as_secs()
            };
            let controller = async {
                sleep(Duration::from_secs(retry)).await;
                polls.admit(&request("update", ""), false).await;
            };
            assert_eq!(tokio::join!(test, controller).0, held);
        }
    }
}
