//! The reads that a test repeats while it waits for its controller.
//!
//! They serve twice. A test that polls is not blocked in a write, so a write that is held meanwhile is the
//! controller's, even if both share a connection. And a test whose poll is held waits longer than it meant to.
//!
//! A poll is held only when the test is about to give up. An earlier hold would delay the test's next write, and so
//! remove the race that the run is meant to repeat.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};

use apiserver::intercept::Request;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::pace::{MAX_INTERVAL, Pace};

/// Time for a controller that reads without a cache to finish what it was doing when the test began to write.
const SETTLING: Duration = Duration::from_millis(200);
/// Wait for a poll. Few tests poll less often than once a second.
const POLL_TIMEOUT: Duration = Duration::from_millis(1200);
/// Time that a controller gets after its last fault or retry: client-go lists again within two seconds.
const RECOVERY: Duration = Duration::from_secs(5);
/// For this long, each write of the controller extends a wait for it. A loop would do so without end.
const EXTENSION: Duration = Duration::from_secs(15);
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
    /// Unset if polls are never held.
    patience: OnceLock<Patience>,
}

/// The waits of a run that tells a late controller from a broken one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Patience {
    /// Longest wait for the controller to recover.
    pub limit: Duration,
    /// A poll is held once the test has repeated it for this long.
    pub hold_after: Option<Duration>,
    /// The waits that are not held, because that would only delay the test.
    pub spared: BTreeSet<usize>,
}

impl Patience {
    pub fn shortest_hold(&self) -> Duration {
        RECOVERY.min(self.limit)
    }
}

/// A poll that was held.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Hold {
    /// The number of its wait among those that have lasted for `hold_after`. It names the wait in the next replay.
    pub wait: usize,
    pub began: SystemTime,
    /// True if no polled resource was written meanwhile, so that the hold has only delayed the test.
    pub is_idle: bool,
    /// False if the test has not waited for the answer.
    pub has_ended: bool,
}

#[derive(Default)]
struct State {
    reads: BTreeMap<Key, Series>,
    pace: Pace,
    /// Time of the test's first request.
    begun: Option<Instant>,
    /// Start of the last hold, by `pace`.
    held_since: Option<Duration>,
    /// Requests that a fault has failed, and that have not come again.
    failed: BTreeSet<Key>,
    /// The failed requests whose answer was lost.
    stored: BTreeSet<Key>,
    /// Time of the last fault, or of the last step of the recovery.
    disturbed: Option<Instant>,
    /// Start of the last wait for the controller.
    awaited: Option<Instant>,
    /// True from a crash to the controller's next request, but for Leases.
    is_down: bool,
    holds: Vec<Hold>,
    /// Number of the waits that have lasted for `hold_after`.
    long_waits: usize,
    /// Time of the last write to a resource that the test was polling.
    news: Option<Instant>,
}

/// The reads of one path since the test's last write to that resource.
struct Series {
    resource: String,
    namespace: String,
    first: Instant,
    previous: Instant,
    last: Instant,
    last_by_pace: Duration,
    /// Set once it has lasted for `hold_after`.
    number: Option<usize>,
}

/// A repeated read.
struct Poll {
    /// Since the first read.
    waited: Duration,
    /// Since the read before.
    interval: Duration,
}

fn key(request: &Request) -> Key {
    (request.user.clone(), request.verb.clone(), request.path.clone())
}

impl Polls {
    pub fn be_patient(&self, patience: Patience) {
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

    pub fn note_crash(&self) {
        self.state().is_down = true;
    }

    /// Notes a request. With patience, a test's last poll is held until the controller has had time to recover.
    pub async fn admit(&self, request: &Request, may_be_tests: bool) {
        let Some(poll) = self.state().note(request, may_be_tests) else { return };
        // A rare read may as well be that of a controller with the test's credentials.
        if poll.interval < MAX_INTERVAL {
            self.polled.send_replace(());
        }
        let Some(patience) = self.patience.get() else { return };
        if request.is_component || patience.hold_after.is_none_or(|after| poll.waited < after) {
            return;
        }
        let Some((index, previous)) = self.state().begin_hold(request, &patience.spared) else {
            return;
        };
        let _held = self.held.subscribe();
        self.begin_wait();
        let begun = Instant::now();
        while begun.elapsed() < patience.limit && self.is_recovering(patience.limit) {
            sleep(CHECK_INTERVAL).await;
        }
        let mut state = self.state();
        let is_idle = state.news.is_none_or(|at| at < previous);
        let hold = &mut state.holds[index];
        (hold.is_idle, hold.has_ended) = (is_idle, true);
        if let Some(series) = state.reads.get_mut(&key(request)) {
            series.first = Instant::now();
            // After news the test begins another wait. Otherwise this one goes on, as it would if it were spared.
            series.number.take_if(|_| !is_idle);
        }
    }

    /// A write that a fault has delayed is news only now.
    pub fn note_written(&self, request: &Request) {
        self.state().note_news(request, Instant::now());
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

    pub fn has_held(&self) -> bool {
        self.state().held_since.is_some()
    }

    pub fn holds(&self) -> Vec<Hold> {
        self.state().holds.clone()
    }

    pub fn is_down(&self) -> bool {
        self.state().is_down
    }

    /// Gives the controller its time to recover from now on, however long ago the fault was.
    pub fn begin_wait(&self) {
        let mut state = self.state();
        state.awaited = Some(Instant::now());
        state.disturbed = state.awaited;
    }

    /// True if the controller may still be recovering, given that it gets at most `limit` for each step.
    pub fn is_recovering(&self, limit: Duration) -> bool {
        let state = self.state();
        let is_pending = state.is_down || !state.failed.is_empty();
        let needed = if is_pending { limit } else { RECOVERY.min(limit) };
        state.disturbed.is_some_and(|at| at.elapsed() < needed)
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
    /// Returns the index of the hold and the time of the poll before it, unless this wait is spared.
    fn begin_hold(
        &mut self,
        request: &Request,
        spared: &BTreeSet<usize>,
    ) -> Option<(usize, Instant)> {
        let series = self.reads.get_mut(&key(request))?;
        let wait = *series.number.get_or_insert(self.long_waits);
        self.long_waits = self.long_waits.max(wait + 1);
        if spared.contains(&wait) {
            return None;
        }
        self.held_since = Some(self.pace.now);
        self.holds.push(Hold { wait, began: SystemTime::now(), is_idle: false, has_ended: false });
        Some((self.holds.len() - 1, series.previous))
    }

    fn note_news(&mut self, request: &Request, now: Instant) {
        // A held test reads nothing, so its polls count from the beginning of the hold.
        let since = self.held_since.unwrap_or(self.pace.now);
        let is_polled = |series: &Series| {
            series.resource == request.resource && series.last_by_pace + MAX_INTERVAL > since
        };
        if !matches!(request.verb.as_str(), "get" | "list" | "watch")
            && self.reads.values().any(is_polled)
        {
            self.news = Some(now);
        }
    }

    fn note(&mut self, request: &Request, may_be_tests: bool) -> Option<Poll> {
        let (key, now) = (key(request), Instant::now());
        if may_be_tests && !request.is_component && request.resource != "leases" {
            self.pace.tick(now - *self.begun.get_or_insert(now));
        }
        self.note_news(request, now);
        // A new process may wait a long time for the Lease of the one that has crashed.
        if !may_be_tests && request.resource != "leases" && std::mem::take(&mut self.is_down) {
            self.disturbed = Some(now);
        }
        if self.failed.remove(&key) {
            self.stored.remove(&key);
            self.disturbed = Some(now);
            return None;
        }
        match request.verb.as_str() {
            _ if request.resource == "leases" => {}
            "get" | "list" if may_be_tests => return self.note_read(request, now),
            "get" | "list" | "watch" => {}
            _ if request.is_component => {}
            _ if may_be_tests => self.reads.retain(|_, series| {
                series.resource != request.resource || series.namespace != request.namespace
            }),
            _ if self.awaited.is_some_and(|at| now - at < EXTENSION) => self.disturbed = Some(now),
            _ => {}
        }
        None
    }

    fn note_read(&mut self, request: &Request, now: Instant) -> Option<Poll> {
        if let Some(series) = self.reads.get_mut(&key(request))
            && self.pace.now - series.last_by_pace < MAX_INTERVAL
        {
            series.previous = std::mem::replace(&mut series.last, now);
            series.last_by_pace = self.pace.now;
            return Some(Poll { waited: now - series.first, interval: now - series.previous });
        }
        if self.reads.len() >= MAX_PATHS {
            self.reads.clear();
        }
        let series = Series {
            resource: request.resource.clone(),
            namespace: request.namespace.clone(),
            first: now,
            previous: now,
            last: now,
            last_by_pace: self.pace.now,
            number: None,
        };
        self.reads.insert(key(request), series);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::rule::tests::request;

    fn patient(hold_after: u64, spared: &[usize]) -> Polls {
        let polls = Polls::default();
        polls.be_patient(Patience {
            limit: Duration::from_secs(70),
            hold_after: Some(Duration::from_secs(hold_after)),
            spared: spared.iter().copied().collect(),
        });
        polls
    }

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
    async fn only_a_late_poll_is_held_until_the_failed_request_has_come_again_or_the_patience_ends()
    {
        for (reads, retry, expected) in [(3, 20, 3), (4, 20, 26), (4, 100, 74)] {
            let (polls, begun) = (patient(3, &[]), Instant::now());
            polls.note_fault(&request("update", ""), true);
            let test = async {
                for _ in 0..reads {
                    polls.admit(&request("get", ""), true).await;
                    sleep(Duration::from_secs(1)).await;
                }
                begun.elapsed().as_secs()
            };
            let controller = async {
                sleep(Duration::from_secs(retry)).await;
                polls.admit(&request("update", ""), false).await;
            };
            assert_eq!(tokio::join!(test, controller).0, expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_rare_read_is_a_poll_unless_the_test_was_busy_meanwhile() {
        for is_busy in [false, true] {
            let polls = patient(7, &[]);
            polls.admit(&request("get", ""), true).await;
            for _ in 0..10 {
                sleep(Duration::from_secs(1)).await;
                if is_busy {
                    polls.admit(&request("watch", ""), true).await;
                }
            }
            polls.admit(&request("get", ""), true).await;
            assert_eq!(polls.has_held(), !is_busy);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_hold_is_idle_unless_a_polled_resource_is_written() {
        for (verb, spared, expected) in [
            ("update", vec![], vec![(0, false), (1, true)]),
            ("watch", vec![], vec![(0, true), (1, true)]),
            ("update", vec![1], vec![(0, false)]),
            ("watch", vec![0], vec![(1, true)]),
        ] {
            let polls = patient(1, &spared);
            let test = async {
                for step in ["get", "get", "update", "get", "get"] {
                    polls.admit(&request(step, ""), true).await;
                    sleep(Duration::from_secs(1)).await;
                }
            };
            let controller = async {
                sleep(Duration::from_secs(2)).await;
                polls.admit(&request(verb, ""), false).await;
            };
            tokio::join!(test, controller);
            let holds: Vec<_> =
                polls.holds().iter().map(|hold| (hold.wait, hold.is_idle)).collect();
            assert_eq!(holds, expected, "{verb} {spared:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_delayed_write_is_news_when_it_is_stored() {
        let (polls, write) = (patient(1, &[]), request("update", ""));
        polls.admit(&write, false).await;
        let test = async {
            for _ in 0..2 {
                sleep(Duration::from_secs(1)).await;
                polls.admit(&request("get", ""), true).await;
            }
        };
        let server = async {
            sleep(Duration::from_secs(3)).await;
            polls.note_written(&write);
        };
        tokio::join!(test, server);
        assert!(!polls.holds()[0].is_idle);
    }

    #[tokio::test(start_paused = true)]
    async fn the_recovery_from_a_crash_begins_when_the_controller_is_back() {
        let (polls, limit) = (Polls::default(), Duration::from_secs(70));
        polls.note_fault(&request("update", ""), false);
        polls.note_crash();
        sleep(4 * RECOVERY).await;
        assert!(polls.is_recovering(limit));
        polls.admit(&request("list", ""), false).await;
        assert!(polls.is_recovering(limit));
        sleep(RECOVERY).await;
        assert!(!polls.is_recovering(limit));
    }
}
