//! The lessor: lease deadlines on the leader, and the wait for the next one.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use base::order::Order;
use tokio::sync::Notify;

use super::deadlines::Deadlines;
use crate::clock::{Clock, Instant};
use crate::command::LeaseCheckpoint;
use crate::mvcc::State;

/// Expired leases revoked at once.
const EXPIRY_BATCH: usize = 64;

/// Checkpoints in one entry, as in etcd.
const CHECKPOINT_BATCH: usize = 1000;

/// Deadlines shared by the state machine (which grants and revokes), keep-alives, and the task that
/// proposes revocations. Nothing wakes while there are no leases, or on a member that does not
/// lead.
pub struct Lessor {
    clock: Arc<dyn Clock>,
    inner: Mutex<Inner>,
    /// Signals an earlier deadline than before.
    changed: Notify,
    /// Signals a revoked lease or lost leadership to waiting renewals.
    settled: Notify,
}

#[derive(Debug)]
struct Inner {
    deadlines: Deadlines,
    /// Extra time for all leases after an election, and the delay above which a late wake-up means
    /// that the process did not run.
    election_timeout: Duration,
    leads: bool,
}

/// Work that is due.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Due {
    Expired(Vec<i64>),
    Checkpoints(Vec<LeaseCheckpoint>),
}

/// Result of a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Renewal {
    Renewed,
    /// The lease does not exist, or was just revoked.
    Gone,
    NotLeading,
}

impl fmt::Debug for Lessor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lessor").finish_non_exhaustive()
    }
}

impl Lessor {
    /// The lessor of a member that does not lead yet.
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        let deadlines = Deadlines::default();
        let inner = Inner { deadlines, election_timeout: Duration::from_secs(1), leads: false };
        let (changed, settled) = (Notify::new(), Notify::new());
        Self { clock, inner: Mutex::new(inner), changed, settled }
    }

    /// Sets the configuration, before the first promotion.
    pub(super) fn configure(&self, election_timeout: Duration, checkpoints: Option<Duration>) {
        let mut inner = self.lock();
        inner.election_timeout = election_timeout;
        inner.deadlines = Deadlines::new(checkpoints);
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no code panics while it holds the deadlines")
    }

    /// Called when this member becomes leader: every lease of `state` starts anew with the time
    /// that its last checkpoint left it (else its TTL) and one election timeout more.
    pub(super) fn promote(&self, state: &State) {
        let now = self.clock.now();
        let mut inner = self.lock();
        inner.leads = true;
        let extra = inner.election_timeout;
        let leases = state.leases().map(|(id, lease)| (id, lease.ttl, lease.remaining_ttl));
        inner.deadlines.restart(leases, extra, now);
        drop(inner);
        self.changed.notify_one();
    }

    /// Called when this member stops leading: nothing expires here any more.
    pub(super) fn demote(&self) {
        let mut inner = self.lock();
        inner.leads = false;
        inner.deadlines.restart(std::iter::empty(), Duration::ZERO, Instant::default());
        drop(inner);
        self.settled.notify_waiters();
    }

    /// Starts the deadline of a granted lease.
    pub fn granted(&self, id: i64, ttl: i64) {
        let mut inner = self.lock();
        if !inner.leads {
            return;
        }
        let before = inner.deadlines.next();
        inner.deadlines.set(id, ttl, self.clock.now());
        let earlier = before.is_none() || inner.deadlines.next() < before;
        drop(inner);
        if earlier {
            self.changed.notify_one();
        }
    }

    pub fn revoked(&self, id: i64) {
        self.lock().deadlines.remove(id);
        self.settled.notify_waiters();
    }

    /// Called when the whole state is replaced by `state`, from a snapshot.
    pub fn reset(&self, state: &State) {
        if self.lock().leads {
            self.promote(state);
        }
    }

    /// Remaining whole seconds, rounded down as in etcd; 0 for an expired lease that is not revoked
    /// yet. `None` for an unknown lease, and on a member that does not lead.
    pub fn remaining(&self, id: i64) -> Option<i64> {
        let remaining = self.lock().deadlines.remaining(id, self.clock.now())?;
        i64::try_from(remaining.as_secs()).ok()
    }

    /// Sorts `ids` by expiry, the next one first. On a member that does not lead the order stays.
    pub fn by_expiry(&self, mut ids: Vec<i64>) -> Vec<i64> {
        let now = self.clock.now();
        let inner = self.lock();
        ids.order_by_key(|id| inner.deadlines.remaining(*id, now).unwrap_or(Duration::MAX));
        ids
    }

    /// Renews a lease for its full TTL. An expired lease is not renewed: as in etcd, this waits
    /// until it is revoked or this member stops leading.
    pub(super) async fn renew(&self, id: i64, ttl: i64) -> Renewal {
        loop {
            let settled = self.settled.notified();
            tokio::pin!(settled);
            settled.as_mut().enable();
            if let Some(outcome) = self.try_renew(id, ttl) {
                return outcome;
            }
            settled.await;
        }
    }

    /// One attempt of [`Lessor::renew`]; `None` for an expired lease that is not revoked yet.
    pub(super) fn try_renew(&self, id: i64, ttl: i64) -> Option<Renewal> {
        let mut inner = self.lock();
        if !inner.leads {
            return Some(Renewal::NotLeading);
        }
        let now = self.clock.now();
        match inner.deadlines.remaining(id, now) {
            None => Some(Renewal::Gone),
            Some(Duration::ZERO) => None,
            Some(_) => {
                inner.deadlines.set(id, ttl, now);
                Some(Renewal::Renewed)
            }
        }
    }

    /// Those of `ids` that are still expired.
    pub(super) fn still_expired(&self, ids: Vec<i64>) -> Vec<i64> {
        let now = self.clock.now();
        let inner = self.lock();
        let out = |id: &i64| inner.deadlines.remaining(*id, now) == Some(Duration::ZERO);
        ids.into_iter().filter(|id| inner.leads && out(id)).collect()
    }

    /// Waits for due work and returns some of it. Work that is not done is returned again after a
    /// while.
    pub(super) async fn due(&self) -> Due {
        loop {
            let next = {
                let now = self.clock.now();
                let mut inner = self.lock();
                let expired = inner.deadlines.expired(now, EXPIRY_BATCH);
                if !expired.is_empty() {
                    return Due::Expired(expired);
                }
                let checkpoints = inner.deadlines.checkpoints(now, CHECKPOINT_BATCH);
                if !checkpoints.is_empty() {
                    return Due::Checkpoints(checkpoints);
                }
                inner.deadlines.next()
            };
            match next {
                None => self.changed.notified().await,
                Some(next) => {
                    let slept = tokio::select! {
                        () = self.clock.sleep_until(next) => true,
                        () = self.changed.notified() => false,
                    };
                    if slept {
                        self.allow_for_sleep(next);
                    }
                }
            }
        }
    }

    /// A wake-up much later than requested means that this process did not run. It did not receive
    /// keep-alives either, so leases are extended by that time, and by an election timeout for
    /// keep-alives that are waiting to be read.
    fn allow_for_sleep(&self, asked: Instant) {
        let late = self.clock.now().saturating_since(asked);
        let mut inner = self.lock();
        if late > inner.election_timeout {
            tracing::warn!(?late, "this member was not running; leases are extended by that time");
            let by = late.saturating_add(inner.election_timeout);
            inner.deadlines.postpone_all(by);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use futures::future::BoxFuture;

    use super::*;
    use crate::command::Command;
    use crate::mvcc::{Identity, Machine};

    /// A clock that the test advances.
    #[derive(Debug, Default)]
    struct ManualClock(Mutex<Duration>, Arc<Notify>);

    impl ManualClock {
        fn advance(&self, by: Duration) {
            *self.0.lock().expect("no test panics while it moves the clock") += by;
            self.1.notify_waiters();
        }
    }

    impl Clock for Arc<ManualClock> {
        fn now(&self) -> Instant {
            Instant::from_start(*self.0.lock().expect("no test panics while it moves the clock"))
        }

        fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
            let clock = Arc::clone(self);
            async move {
                loop {
                    let moved = clock.1.notified();
                    tokio::pin!(moved);
                    moved.as_mut().enable();
                    if clock.now() >= deadline {
                        return;
                    }
                    moved.await;
                }
            }
            .boxed()
        }
    }

    const SECOND: Duration = Duration::from_secs(1);

    /// A leading lessor with one lease of ten seconds.
    fn leading() -> (Arc<ManualClock>, Lessor) {
        let clock = Arc::new(ManualClock::default());
        let lessor = Lessor::new(Arc::new(Arc::clone(&clock)));
        lessor.promote(&State::default());
        lessor.granted(1, 10);
        (clock, lessor)
    }

    #[test]
    fn leases_are_listed_by_expiry_on_the_leader() {
        let (_, lessor) = leading();
        lessor.granted(2, 5);
        lessor.granted(3, 20);
        assert_eq!(lessor.by_expiry(vec![3, 1, 9, 2]), [2, 1, 3, 9]);
        lessor.demote();
        assert_eq!(lessor.by_expiry(vec![3, 1, 2]), [3, 1, 2]);
    }

    #[test]
    fn a_follower_tracks_no_deadlines() {
        let (clock, lessor) = leading();
        lessor.demote();
        assert_eq!(lessor.remaining(1), None);
        lessor.granted(2, 10);
        clock.advance(100 * SECOND);
        assert!(lessor.due().now_or_never().is_none());
        assert_eq!(lessor.renew(1, 10).now_or_never(), Some(Renewal::NotLeading));
    }

    #[test]
    fn a_promotion_gives_each_lease_its_time_and_an_election_timeout() {
        let mut machine = Machine::new(Identity::default(), State::default());
        machine.apply(1, Command::LeaseGrant { id: 1, ttl: 10 });
        machine.apply(1, Command::LeaseGrant { id: 2, ttl: 10 });
        let checkpoint = LeaseCheckpoint { id: 2, remaining_ttl: 4 };
        machine.apply(1, Command::LeaseCheckpoint(vec![checkpoint]));
        let (_, lessor) = leading();
        lessor.promote(machine.state());
        assert_eq!((lessor.remaining(1), lessor.remaining(2)), (Some(11), Some(5)));
    }

    #[test]
    fn an_expired_lease_is_not_renewed_but_waited_for() {
        let (clock, lessor) = leading();
        assert_eq!(lessor.renew(1, 10).now_or_never(), Some(Renewal::Renewed));
        clock.advance(10 * SECOND);
        assert_eq!(lessor.due().now_or_never(), Some(Due::Expired(vec![1])));
        let mut renewal = Box::pin(lessor.renew(1, 10));
        assert_eq!(renewal.as_mut().now_or_never(), None);
        lessor.revoked(1);
        assert_eq!(renewal.now_or_never(), Some(Renewal::Gone));
        assert_eq!(lessor.renew(1, 10).now_or_never(), Some(Renewal::Gone));
    }

    #[test]
    fn leases_are_extended_after_a_suspend() {
        let (clock, lessor) = leading();
        let mut due = Box::pin(lessor.due());
        assert_eq!(due.as_mut().now_or_never(), None);
        clock.advance(60 * SECOND);
        assert_eq!(due.as_mut().now_or_never(), None, "the lease was given the time");
        assert_eq!(lessor.remaining(1), Some(1));
        clock.advance(SECOND);
        assert_eq!(due.as_mut().now_or_never(), Some(Due::Expired(vec![1])));
    }

    #[test]
    fn a_renewed_lease_is_no_longer_expired() {
        let (clock, lessor) = leading();
        lessor.granted(2, 20);
        clock.advance(10 * SECOND);
        assert_eq!(lessor.still_expired(vec![1, 2, 3]), [1]);
        lessor.demote();
        assert_eq!(lessor.still_expired(vec![1, 2, 3]), [0i64; 0]);
    }
}
