//! Event correlation: creates an Event, increments the count of a known one, combines similar ones,
//! or drops it. No clock, no IO. The rules and limits are client-go's.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::jiff::Timestamp;

use super::bounded::Bounded;

/// Number of different messages per object and reason that get their own Event; further ones are
/// combined.
const SIMILAR: usize = 10;

/// Similar events that are further apart than this are not combined.
const SIMILAR_SECONDS: i64 = 600;

/// Burst of Events that one object may write, and the time until it may write one more.
const BURST: f64 = 25.0;
const SECONDS_PER_EVENT: f64 = 300.0;
/// Time without an occurrence after which an Event is forgotten. The server keeps it as long by default.
const COUNTED_SECONDS: f64 = 3600.0;
/// Least time between two searches for what can be forgotten. Most entries are of use for five or ten minutes.
const SWEEP_SECONDS: f64 = 60.0;

/// An object with the type and reason of an event.
pub(super) struct Subject<'a> {
    regarding: &'a ObjectReference,
    kind_of_event: &'static str,
    reason: &'a str,
}

/// Key of an Event object in the API: the hash of its subject and message, of which the combined ones have none.
pub(super) struct Key(u64);

/// Current state of an Event object in the API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Series {
    pub event_name: String,
    /// With 1 the Event is created, with more it is patched.
    pub count: i32,
    pub first: Timestamp,
    pub message: String,
}

struct Counted {
    count: i32,
    first: Timestamp,
    last: Timestamp,
}

struct Similar {
    /// Hashes, at most [`SIMILAR`].
    messages: Vec<u64>,
    last: Timestamp,
}

struct Bucket {
    tokens: f64,
    filled: Timestamp,
}

impl Bucket {
    fn tokens_at(&self, now: Timestamp) -> f64 {
        (self.tokens + seconds_between(self.filled, now) / SECONDS_PER_EVENT).min(BURST)
    }
}

/// It keeps no text: a process has one for each of its nodes, which may be thousands.
#[derive(Default)]
pub(super) struct Correlator {
    /// With a secret key, so that nobody can choose names that collide.
    hasher: RandomState,
    counted: Bounded<Counted>,
    similar: Bounded<Similar>,
    buckets: Bounded<Bucket>,
    swept: Timestamp,
}

impl<'a> Subject<'a> {
    pub fn new(
        regarding: &'a ObjectReference,
        kind_of_event: &'static str,
        reason: &'a str,
    ) -> Self {
        Self { regarding, kind_of_event, reason }
    }

    fn object(&self) -> [&str; 5] {
        let ObjectReference { kind, namespace, name, uid, field_path, .. } = self.regarding;
        [kind, namespace, name, uid, field_path].map(|field| field.as_deref().unwrap_or_default())
    }
}

impl Correlator {
    /// Counts one occurrence. `None` if the object is over its rate limit: the event is not
    /// written.
    pub fn observe(
        &mut self,
        subject: &Subject<'_>,
        message: &str,
        now: Timestamp,
    ) -> Option<(Key, Series)> {
        self.sweep(now);
        let object = self.hasher.hash_one(subject.object());
        let similar = self.hasher.hash_one((object, subject.kind_of_event, subject.reason));
        let (key, message) = self.combine(similar, message, now);
        let series = self.count(subject, &key, message, now);
        self.admit(object, now).then_some((key, series))
    }

    /// Forgets an Event that the server refused: the next occurrence creates a new one.
    pub fn forget(&mut self, key: &Key) {
        self.counted.remove(key.0);
    }

    /// Starts a new Event with this occurrence, because the old one is gone (expired or deleted).
    pub fn restart(
        &mut self,
        subject: &Subject<'_>,
        key: &Key,
        message: String,
        now: Timestamp,
    ) -> Series {
        self.forget(key);
        self.count(subject, key, message, now)
    }

    /// The time after which [`Correlator::rest`] is due if nothing happens; `None` if it holds nothing.
    pub fn next_sweep(&self) -> Option<Duration> {
        let is_empty =
            self.counted.is_empty() && self.similar.is_empty() && self.buckets.is_empty();
        (!is_empty).then(|| Duration::from_secs_f64(SWEEP_SECONDS))
    }

    /// Forgets what is outdated after so much time without an event.
    pub fn rest(&mut self, time: Duration) {
        self.sweep(self.swept.checked_add(time).unwrap_or(self.swept));
    }

    fn sweep(&mut self, now: Timestamp) {
        if seconds_between(self.swept, now) < SWEEP_SECONDS {
            return;
        }
        self.swept = now;
        self.counted.retain(|one| seconds_between(one.last, now) <= COUNTED_SECONDS);
        self.similar.retain(|one| seconds_between(one.last, now) <= SIMILAR_SECONDS as f64);
        self.buckets.retain(|one| one.tokens_at(now) < BURST);
    }

    fn count(
        &mut self,
        subject: &Subject<'_>,
        key: &Key,
        message: String,
        now: Timestamp,
    ) -> Series {
        let counted =
            self.counted.get_or_insert_with(key.0, || Counted { count: 0, first: now, last: now });
        (counted.count, counted.last) = (counted.count.saturating_add(1), now);
        let object = subject.regarding.name.as_deref().unwrap_or_default();
        let (count, first) = (counted.count, counted.first);
        Series { event_name: event_name(object, first), count, first, message }
    }

    fn combine(&mut self, subject: u64, message: &str, now: Timestamp) -> (Key, String) {
        let own = self.hasher.hash_one((subject, message));
        let fresh = || Similar { messages: Vec::new(), last: now };
        let similar = self.similar.get_or_insert_with(subject, fresh);
        if seconds_between(similar.last, now) > SIMILAR_SECONDS as f64 {
            *similar = fresh();
        }
        similar.last = now;
        if !similar.messages.contains(&own) {
            if similar.messages.len() >= SIMILAR {
                return (Key(subject), format!("(combined from similar events): {message}"));
            }
            similar.messages.push(own);
        }
        (Key(own), message.to_owned())
    }

    fn admit(&mut self, object: u64, now: Timestamp) -> bool {
        let full = || Bucket { tokens: BURST, filled: now };
        let bucket = self.buckets.get_or_insert_with(object, full);
        (bucket.tokens, bucket.filled) = (bucket.tokens_at(now), now);
        if bucket.tokens < 1.0 {
            return false;
        }
        bucket.tokens -= 1.0;
        true
    }
}

/// Never negative: a clock that is set back adds no tokens.
fn seconds_between(from: Timestamp, to: Timestamp) -> f64 {
    to.duration_since(from).as_secs_f64().max(0.0)
}

/// `<object>.<hexadecimal nanoseconds>`, upstream's form of a unique name.
fn event_name(object: &str, now: Timestamp) -> String {
    format!("{object}.{:x}", now.as_nanosecond())
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;

    use super::*;

    static WEB: LazyLock<ObjectReference> = LazyLock::new(|| ObjectReference {
        name: Some("web".to_owned()),
        ..ObjectReference::default()
    });

    fn subject(reason: &str) -> Subject<'_> {
        Subject::new(&WEB, "Normal", reason)
    }

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_second(1_700_000_000 + seconds).expect("a time within range")
    }

    #[test]
    fn a_correlator_without_events_forgets_all() {
        let mut correlator = Correlator::default();
        correlator.observe(&subject("A"), "m", at(0)).expect("written");
        let rests =
            std::iter::from_fn(|| correlator.next_sweep().inspect(|time| correlator.rest(*time)));
        let rested: Duration = rests.take(100).sum();
        assert_eq!(rested.as_secs_f64(), COUNTED_SECONDS + SWEEP_SECONDS);
    }

    #[test]
    fn equal_events_are_counted() {
        let mut correlator = Correlator::default();
        let (_, first) = correlator.observe(&subject("A"), "m", at(0)).expect("written");
        let (key, second) = correlator.observe(&subject("A"), "m", at(5)).expect("written");
        assert_eq!((first.count, second.count), (1, 2));
        assert_eq!((second.event_name, second.first), (first.event_name.clone(), at(0)));
        let anew = correlator.restart(&subject("A"), &key, "m".to_owned(), at(6));
        assert_eq!((anew.count, anew.first), (1, at(6)));
        assert_ne!(anew.event_name, first.event_name);
        let (_, again) = correlator.observe(&subject("A"), "m", at(7)).expect("written");
        assert_eq!((again.count, again.event_name), (2, anew.event_name));
    }

    #[test]
    fn the_eleventh_message_is_combined() {
        let mut correlator = Correlator::default();
        let mut observe = |message: &str, second| {
            let (_, series) =
                correlator.observe(&subject("A"), message, at(second)).expect("written");
            (series.message, series.count)
        };
        for index in 0..10 {
            let message = format!("m{index}");
            assert_eq!(observe(&message, index), (message, 1));
        }
        let combined = |message: &str| format!("(combined from similar events): {message}");
        assert_eq!(observe("m10", 10), (combined("m10"), 1));
        assert_eq!(observe("m11", 11), (combined("m11"), 2));
        assert_eq!(observe("m3", 12), ("m3".to_owned(), 2));
        assert_eq!(observe("m12", 12 + 601), ("m12".to_owned(), 1));
    }

    #[test]
    fn an_object_has_a_burst_and_then_one_in_five_minutes() {
        let mut correlator = Correlator::default();
        let mut written = |second| correlator.observe(&subject("A"), "m", at(second)).is_some();
        assert!((0..25).all(|_| written(0)));
        assert!(!written(0) && !written(299));
        assert!(written(300) && !written(301));
    }

    #[test]
    fn what_can_no_longer_matter_is_forgotten() {
        let mut correlator = Correlator::default();
        let mut sizes_after = |reason, second| {
            correlator.observe(&subject(reason), "m", at(second)).expect("written");
            (correlator.counted.count(), correlator.similar.count())
        };
        assert_eq!(sizes_after("A", 0), (1, 1));
        assert_eq!(sizes_after("B", 600), (2, 2));
        assert_eq!(sizes_after("C", 1000), (3, 2));
        assert_eq!(sizes_after("D", 4300), (2, 1));
    }
}
