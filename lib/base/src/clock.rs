//! The cluster's clock: real time plus an offset that only grows.
//!
//! The default is plain real time. A test cluster gives all its parts one [adjustable](Clock::adjustable) clock.
//! Times in objects and the delays that users can see follow it. Credentials, heartbeats, elections and the
//! time-outs of I/O do not use it. A frozen clock would stall every retry, and tokio's paused clock would move
//! the time-outs too.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::time::{self, FOREVER};

/// A source of time and timers. Clones share the offset.
#[derive(Clone, Debug, Default)]
pub struct Clock(Kind);

#[derive(Clone, Debug, Default)]
enum Kind {
    #[default]
    Real,
    Adjustable(Arc<Shared>),
    /// The date of an adjustable clock, with real intervals.
    Steady(Arc<Shared>),
}

#[derive(Debug)]
struct Shared {
    start: SignedDuration,
    /// Sum of all advances.
    advanced: watch::Sender<Duration>,
    /// Deadlines that are set, each with the number of its [`Deadline`].
    deadlines: Mutex<BTreeSet<(Instant, u64)>>,
    next_number: AtomicU64,
}

impl Shared {
    fn advanced(&self) -> Duration {
        *self.advanced.borrow()
    }

    fn offset(&self, advanced: Duration) -> SignedDuration {
        self.start.saturating_add(advanced.try_into().unwrap_or(SignedDuration::MAX))
    }

    fn deadlines(&self) -> MutexGuard<'_, BTreeSet<(Instant, u64)>> {
        self.deadlines.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Clock {
    /// A clock that can be advanced, and begins `start` after real time; a negative one begins in the past.
    pub fn adjustable(start: SignedDuration) -> Self {
        Self(Kind::Adjustable(Arc::new(Shared {
            start,
            advanced: watch::Sender::default(),
            deadlines: Mutex::default(),
            next_number: AtomicU64::new(0),
        })))
    }

    /// A clock with the same [`now`](Self::now), whose instants and timers ignore advances.
    pub fn with_real_timers(&self) -> Self {
        match &self.0 {
            Kind::Real => Self(Kind::Real),
            Kind::Adjustable(shared) | Kind::Steady(shared) => Self(Kind::Steady(shared.clone())),
        }
    }

    /// True if the timers follow advances.
    pub fn is_adjustable(&self) -> bool {
        self.timers().is_some()
    }

    /// Time for objects, and for comparisons with theirs.
    pub fn now(&self) -> Timestamp {
        time::add(Timestamp::now(), self.offset())
    }

    /// Distance of [`now`](Self::now) from real time.
    pub fn offset(&self) -> SignedDuration {
        match &self.0 {
            Kind::Real => SignedDuration::ZERO,
            Kind::Adjustable(shared) | Kind::Steady(shared) => shared.offset(shared.advanced()),
        }
    }

    /// Monotonic time, for intervals and timers. It is comparable only with instants of this clock, so
    /// `elapsed` and tokio's timers must not be used on it.
    pub fn instant(&self) -> Instant {
        Instant::now() + self.timers().map_or(Duration::ZERO, |shared| shared.advanced())
    }

    /// The instant at which [`now`](Self::now) reaches `time`; the present one if it has.
    pub fn instant_at(&self, time: Timestamp) -> Instant {
        // One reading for both, or an advance in between would shift the result.
        let (advanced, offset) = match self.timers() {
            Some(shared) => {
                let advanced = shared.advanced();
                (advanced, shared.offset(advanced))
            }
            None => (Duration::ZERO, self.offset()),
        };
        let left = time::until(time::add(Timestamp::now(), offset), time);
        Instant::now() + advanced + left
    }

    /// Waits until `duration` has passed on this clock, counted from this call.
    pub fn sleep(&self, duration: Duration) -> impl Future<Output = ()> + Send + '_ {
        self.sleep_until(time::deadline(self.instant(), duration))
    }

    /// Waits until this clock's [`instant`](Self::instant) has reached `due`.
    pub async fn sleep_until(&self, due: Instant) {
        match self.timers() {
            None => tokio::time::sleep_until(due).await,
            // Boxed, so that the tasks of a real cluster do not grow by it.
            Some(shared) => Box::pin(follow(shared, self.deadline(), due)).await,
        }
    }

    /// A deadline that is not set yet.
    pub fn deadline(&self) -> Deadline {
        Deadline(self.timers().map(|shared| {
            let number = shared.next_number.fetch_add(1, Ordering::Relaxed);
            Box::new(Entry { shared: shared.clone(), number, due: None })
        }))
    }

    /// Time until the earliest sleep or [`Deadline`] is due: zero while due work is not done. Only an
    /// adjustable clock knows any.
    pub fn next_due(&self) -> Option<Duration> {
        let (due, _) = *self.timers()?.deadlines().first()?;
        Some(due.saturating_duration_since(self.instant()))
    }

    /// Moves an adjustable clock forward, [`FOREVER`] in all at most, and wakes the timers that are then due.
    pub fn advance(&self, by: Duration) {
        if let Some(shared) = self.timers() {
            shared.advanced.send_modify(|sum| *sum = sum.saturating_add(by).min(FOREVER));
        }
    }

    fn timers(&self) -> Option<&Arc<Shared>> {
        match &self.0 {
            Kind::Adjustable(shared) => Some(shared),
            Kind::Real | Kind::Steady(_) => None,
        }
    }
}

/// Sleeps until `due`, and measures anew after each advance.
async fn follow(shared: &Shared, mut deadline: Deadline, due: Instant) {
    deadline.set(Some(due));
    let mut advanced = shared.advanced.subscribe();
    loop {
        let now = Instant::now() + *advanced.borrow_and_update();
        let left = due.saturating_duration_since(now);
        if left.is_zero() || tokio::time::timeout(left, advanced.changed()).await.is_err() {
            return;
        }
    }
}

/// The time at which its holder has work next, for [`Clock::next_due`]. A sleep ends before its work begins,
/// but a deadline can stay due until the work is done.
#[derive(Debug)]
pub struct Deadline(Option<Box<Entry>>);

#[derive(Debug)]
struct Entry {
    shared: Arc<Shared>,
    number: u64,
    due: Option<Instant>,
}

impl Deadline {
    pub fn set(&mut self, due: Option<Instant>) {
        let Some(Entry { shared, number, due: old }) = self.0.as_deref_mut() else { return };
        let mut deadlines = shared.deadlines();
        if let Some(old) = std::mem::replace(old, due) {
            deadlines.remove(&(old, *number));
        }
        deadlines.extend(due.map(|due| (due, *number)));
    }
}

impl Drop for Deadline {
    fn drop(&mut self) {
        self.set(None);
    }
}

#[cfg(test)]
mod tests {
    use std::pin::{Pin, pin};
    use std::task::{Context, Waker};

    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    fn is_over(sleep: Pin<&mut impl Future<Output = ()>>) -> bool {
        sleep.poll(&mut Context::from_waker(Waker::noop())).is_ready()
    }

    #[tokio::test(start_paused = true)]
    async fn advances_and_real_time_add_up_for_a_sleep() {
        let clock = Clock::adjustable(SignedDuration::ZERO);
        let mut sleep = pin!(clock.sleep(3 * HOUR));
        assert!(!is_over(sleep.as_mut()));
        assert_eq!(clock.next_due(), Some(3 * HOUR));
        clock.advance(2 * HOUR);
        assert!(!is_over(sleep.as_mut()));
        assert_eq!(clock.next_due(), Some(HOUR));
        let begun = Instant::now();
        sleep.await;
        assert_eq!(begun.elapsed().as_secs(), HOUR.as_secs());
        assert_eq!(clock.next_due(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_with_real_timers_follows_only_the_date() {
        let clock = Clock::adjustable(SignedDuration::from_hours(-24));
        let steady = clock.with_real_timers();
        let date = time::add_seconds(clock.now(), 3600);
        let mut following = pin!(clock.sleep_until(clock.instant_at(date)));
        let mut real = pin!(steady.sleep(HOUR));
        assert!(!is_over(following.as_mut()) && !is_over(real.as_mut()));
        clock.advance(2 * HOUR);
        assert!(is_over(following) && !is_over(real));
        assert_eq!(steady.offset(), SignedDuration::from_hours(-22));
        assert_eq!((steady.instant(), clock.next_due()), (Instant::now(), None));
    }

    #[tokio::test(start_paused = true)]
    async fn a_deadline_is_due_until_it_is_moved_or_dropped() {
        let clock = Clock::adjustable(SignedDuration::ZERO);
        let mut deadline = clock.deadline();
        deadline.set(Some(clock.instant() + HOUR));
        clock.advance(2 * HOUR);
        assert_eq!(clock.next_due(), Some(Duration::ZERO));
        deadline.set(Some(clock.instant() + HOUR));
        assert_eq!(clock.next_due(), Some(HOUR));
        drop(deadline);
        assert_eq!(clock.next_due(), None);
    }

    #[test]
    fn the_real_clock_cannot_be_advanced() {
        let clock = Clock::default();
        clock.advance(HOUR);
        assert_eq!(clock.offset(), SignedDuration::ZERO);
    }
}
