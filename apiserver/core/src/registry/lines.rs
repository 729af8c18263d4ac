//! The lines in which the writers of one key wait for each other
//! ([design](../../../../docs/design/apiserver.md#writes)).
//!
//! A line only saves conflicts: the store's transaction decides. So a writer may always go ahead without its turn, and
//! does when the wait gets long. No webhook can deadlock a line, not even one that writes the object under review.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use base::spare::Spare;
use bytes::Bytes;
use tokio::sync::OwnedMutexGuard;
use tokio::time::{Instant, sleep, timeout_at};

/// Longest time for which one attempt holds up the others. It is well below the shortest timeout of a webhook, 1 s.
const MAX_ATTEMPT: Duration = Duration::from_millis(250);

/// Longest wait in a line that moves, but more slowly than writers arrive. After it the write goes ahead, and starts
/// again if the object changes meanwhile.
const MAX_WAIT: Duration = Duration::from_secs(2);

/// Among several servers, a line that has been busy for `MAX_BUSY` pauses for `PAUSE`. Otherwise the server nearest to
/// the store's leader would win every race against the writers of the others.
const MAX_BUSY: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(super) struct Lines {
    /// Only keys that are being written, so the requests in progress bound it.
    by_key: Mutex<HashMap<Bytes, Line>>,
    has_peers: AtomicBool,
}

struct Line {
    /// Waiters get it in the order of their arrival.
    turn: Arc<tokio::sync::Mutex<()>>,
    places: usize,
    attempt_began: Instant,
    busy_since: Instant,
}

impl Lines {
    pub fn set_has_peers(&self, has_peers: bool) {
        self.has_peers.store(has_peers, Ordering::Relaxed);
    }

    /// Returns when the caller should make its first attempt to write `key`.
    pub async fn join(&self, key: Bytes) -> Place<'_> {
        let mut place = self.add_place(key);
        place.wait().await;
        place
    }

    fn add_place(&self, key: Bytes) -> Place<'_> {
        let mut lines = self.lock();
        let line = lines.entry(key.clone()).or_insert_with(|| {
            let now = Instant::now();
            Line { turn: Arc::default(), places: 0, attempt_began: now, busy_since: now }
        });
        line.places += 1;
        Place { lines: self, key, turn: line.turn.clone().try_lock_owned().ok() }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Bytes, Line>> {
        self.by_key.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A writer's place in a line. Dropping it leaves the line, also while it waits.
pub(super) struct Place<'a> {
    lines: &'a Lines,
    key: Bytes,
    turn: Option<OwnedMutexGuard<()>>,
}

impl Place<'_> {
    /// Returns when the writer should make its next attempt. One that has the turn keeps it.
    pub async fn wait(&mut self) {
        if self.turn.is_none() {
            // Boxed, because few writes wait, and all would carry the timer.
            self.turn = Box::pin(self.take_turn()).await;
        }
        if self.turn.is_some() && self.begin_attempt() {
            Box::pin(sleep(PAUSE)).await;
        }
    }

    pub fn has_turn(&self) -> bool {
        self.turn.is_some()
    }

    /// Lets the next writer begin. The line counts as busy until this place is dropped.
    pub fn pass_turn(&mut self) {
        if let Some(_turn) = self.turn.take() {
            self.with_line(|line| line.attempt_began = Instant::now());
        }
    }

    async fn take_turn(&self) -> Option<OwnedMutexGuard<()>> {
        let latest = Instant::now() + MAX_WAIT;
        let deadline = || self.with_line(|line| latest.min(line.attempt_began + MAX_ATTEMPT));
        let mut turn = pin!(self.with_line(|line| line.turn.clone()).lock_owned());
        loop {
            let taken = timeout_at(deadline(), &mut turn).await.ok();
            if taken.is_some() || deadline() <= Instant::now() {
                return taken;
            }
        }
    }

    /// Returns true if the line has to pause first.
    fn begin_attempt(&self) -> bool {
        let now = Instant::now();
        let has_peers = self.lines.has_peers.load(Ordering::Relaxed);
        self.with_line(|line| {
            line.attempt_began = now;
            let pauses = has_peers && line.places > 1 && now >= line.busy_since + MAX_BUSY;
            if pauses {
                line.busy_since = now;
            }
            pauses
        })
    }

    fn with_line<T>(&self, change: impl FnOnce(&mut Line) -> T) -> T {
        change(self.lines.lock().get_mut(&self.key).expect("a line outlives its places"))
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let mut lines = self.lines.lock();
        let Some(line) = lines.get_mut(&self.key) else { return };
        line.places -= 1;
        if line.places == 0 {
            lines.remove(&self.key);
            lines.release_spare();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use futures::future::join_all;

    use super::*;

    /// The times at which writers begin that arrive together, and whether they have the turn.
    async fn beginnings(lines: &Lines, writers: usize, attempt: Duration) -> Vec<(Duration, bool)> {
        let start = Instant::now();
        let write = async || {
            let place = lines.join("a".into()).await;
            let began = start.elapsed();
            sleep(attempt).await;
            (began, place.has_turn())
        };
        let all = join_all((0..writers).map(|_| write())).await;
        assert!(lines.lock().is_empty());
        all
    }

    #[tokio::test(start_paused = true)]
    async fn writers_go_in_order_with_a_bounded_wait_and_pause_only_for_peers() {
        let attempt = MAX_BUSY / 10;
        let lines = Lines::default();
        assert_eq!(beginnings(&lines, 25, attempt).await[10], (MAX_BUSY, true));
        lines.set_has_peers(true);
        let all = beginnings(&lines, 25, attempt).await;
        assert_eq!(all[1], (attempt, true));
        assert_eq!(all[9], (9 * attempt, true));
        assert_eq!(all[10], (MAX_BUSY + PAUSE, true));
        assert_eq!(all[24], (MAX_WAIT, false));
    }

    #[tokio::test(start_paused = true)]
    async fn attempts_that_hang_hold_up_the_line_only_once() {
        let all = beginnings(&Lines::default(), 5, Duration::from_secs(30)).await;
        assert_eq!(all[1..], [(MAX_ATTEMPT, false); 4]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_cancelled_writer_leaves_and_other_keys_do_not_wait() {
        let lines = Lines::default();
        let first = lines.join("a".into()).await;
        assert!(lines.join("a".into()).now_or_never().is_none());
        assert!(lines.join("b".into()).now_or_never().is_some());
        drop(first);
        assert!(lines.lock().is_empty());
    }
}
