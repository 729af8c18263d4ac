//! Watchers of one resource, by what their selectors can match.
//!
//! A change wakes only the watchers that it can concern: of 5,000 kubelets that watch pods with
//! `spec.nodeName=` it is the one of the pod's node. A watcher has no queue here, but a mark: the
//! first and the last change since it last looked that can concern it. It reads that part of the ring.
//!
//! Rejected: one wake-up for all watchers of a resource. Each then filters every change, which for
//! kubelets costs nodes times pods.

use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::Notify;

use super::routes::Routes;
use super::{Attribute, Change, Term};

/// The changes that can concern a watcher, in the narrowest form that its selectors allow.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Interest {
    Everything,
    Namespace(Box<str>),
    /// Objects of this name, in any namespace.
    Name(Box<str>),
    /// One object, by its key after the resource's prefix.
    Object(Bytes),
    /// Objects for which all of these terms hold. There is at least one term.
    Matching(Arc<[Term]>),
}

impl Interest {
    pub(super) fn terms(&self) -> &[Term] {
        let Self::Matching(terms) = self else { return &[] };
        terms
    }

    /// The only value of an attribute that a term allows.
    fn exact(&self, attribute: &Attribute<'static>) -> Option<&str> {
        let term = self.terms().iter().find(|term| term.attribute == *attribute)?;
        let [value] = term.values.as_slice() else { return None };
        Some(value)
    }

    /// The node, if the interest is in one value of the field at `node_field`.
    pub(super) fn node(&self, node_field: Option<usize>) -> Option<&str> {
        self.exact(&Attribute::Field(node_field?))
    }

    /// False if no change of this key, after the prefix, can concern the watcher.
    pub(super) fn covers(&self, key: &[u8]) -> bool {
        match self {
            Self::Everything => true,
            Self::Matching(_) => {
                let namespace = self.exact(&Attribute::Namespace).unwrap_or_default();
                let name = self.exact(&Attribute::Name).unwrap_or_default();
                key.starts_with(namespace.as_bytes()) && key.ends_with(name.as_bytes())
            }
            Self::Namespace(namespace) => key.starts_with(namespace.as_bytes()),
            Self::Name(name) => key.ends_with(name.as_bytes()),
            Self::Object(own) => **own == *key,
        }
    }
}

/// The unread changes that can concern a watcher.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Marked {
    /// Sequence numbers from the first one to the end of the latest one's revision.
    pub sequences: RangeInclusive<u64>,
    /// Revision of the first one.
    pub revision: i64,
}

/// Batching of events. A write to a socket costs more than all else about an event, so watchers that
/// share their interest with many pause after each write: a thousand of them then cost 10,000 writes a
/// second. An event after a quiet time is not delayed.
const BATCH_FROM_WATCHERS: usize = 100;
const PAUSE_PER_WATCHER: Duration = Duration::from_micros(100);
const MAX_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug)]
struct Mark {
    unread: Mutex<Option<Marked>>,
    /// Number of watchers with the same interest, at the last change.
    fan_out: AtomicUsize,
    woken: Notify,
}

impl Mark {
    fn unread(&self) -> MutexGuard<'_, Option<Marked>> {
        self.unread.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set(&self, first: u64, last: u64, revision: i64) {
        let mut unread = self.unread();
        let Marked { sequences, .. } =
            unread.get_or_insert(Marked { sequences: first..=last, revision });
        *sequences = *sequences.start()..=last.max(*sequences.end());
        drop(unread);
        self.woken.notify_one();
    }
}

#[derive(Debug, Default)]
struct Groups {
    /// By interest, then by the watcher's number.
    marks: HashMap<Interest, HashMap<u64, Arc<Mark>>>,
    /// Finds those of the interests that have terms.
    routes: Routes,
    next_number: u64,
}

#[derive(Debug, Default)]
pub(super) struct Watchers(Mutex<Groups>);

impl Watchers {
    // No code panics while it holds the groups; their data would be valid all the same.
    fn lock(&self) -> MutexGuard<'_, Groups> {
        self.0.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }

    /// Registers a watcher. Every change that is applied afterwards marks it.
    pub fn subscribe(self: &Arc<Self>, interest: Interest) -> Subscription {
        let mark = Arc::new(Mark {
            unread: Mutex::default(),
            fan_out: AtomicUsize::new(0),
            woken: Notify::new(),
        });
        let mut groups = self.lock();
        let number = groups.next_number;
        groups.next_number += 1;
        if let Interest::Matching(terms) = &interest
            && !groups.marks.contains_key(&interest)
        {
            groups.routes.insert(terms);
        }
        groups.marks.entry(interest.clone()).or_default().insert(number, mark.clone());
        drop(groups);
        Subscription { watchers: self.clone(), interest, number, mark }
    }

    /// Wakes those whom the changes of one revision can concern. A mark reaches to the end of the revision
    /// at once, or a quick watcher would take a part of it for the whole.
    pub fn announce(&self, changes: &[(u64, Arc<Change>)]) {
        let Some((last, _)) = changes.last() else { return };
        let groups = self.lock();
        if groups.marks.is_empty() {
            return;
        }
        for (sequence, change) in changes {
            let mut states = change.current.iter().chain(&change.previous);
            let concerned = if states.any(|entry| entry.is_lost()) {
                groups.marks.keys().cloned().collect()
            } else {
                interests(change, &groups.routes)
            };
            for interest in concerned {
                let Some(marks) = groups.marks.get(&interest) else { continue };
                for mark in marks.values() {
                    mark.fan_out.store(marks.len(), Ordering::Relaxed);
                    mark.set(*sequence, *last, change.revision);
                }
            }
        }
    }

    /// Wakes all, after the ring was reset.
    pub fn announce_reset(&self) {
        let groups = self.lock();
        groups.marks.values().flat_map(HashMap::values).for_each(|mark| mark.set(0, 0, 0));
    }

    fn unsubscribe(&self, interest: &Interest, number: u64) {
        let mut groups = self.lock();
        let Some(marks) = groups.marks.get_mut(interest) else { return };
        marks.remove(&number);
        if marks.is_empty() {
            groups.marks.remove(interest);
            if let Interest::Matching(terms) = interest {
                groups.routes.remove(terms);
            }
        }
    }
}

/// All interests that a change can concern.
fn interests(change: &Change, routes: &Routes) -> Vec<Interest> {
    let (current, previous) = (change.current.as_deref(), change.previous.as_deref());
    let mut found = vec![Interest::Everything, Interest::Object(change.key.clone())];
    let Some(either) = current.or(previous) else { return found };
    found.push(Interest::Name(either.name().into()));
    if !either.namespace().is_empty() {
        found.push(Interest::Namespace(either.namespace().into()));
    }
    found.extend(routes.matching(change).into_iter().cloned().map(Interest::Matching));
    found
}

/// A registered watcher. Dropping it ends the registration.
#[derive(Debug)]
pub struct Subscription {
    watchers: Arc<Watchers>,
    interest: Interest,
    number: u64,
    mark: Arc<Mark>,
}

impl Subscription {
    /// Waits for a change since the last call that can concern the watcher.
    pub async fn woken(&self) {
        self.mark.woken.notified().await;
    }

    /// The time for which to collect changes after the last ones were sent; returned once.
    pub fn take_pause(&self) -> Option<Duration> {
        let watchers = self.mark.fan_out.swap(0, Ordering::Relaxed);
        (watchers >= BATCH_FROM_WATCHERS)
            .then(|| (PAUSE_PER_WATCHER * watchers as u32).min(MAX_PAUSE))
    }

    pub fn interest(&self) -> &Interest {
        &self.interest
    }

    /// Takes the mark; `None` if no change since the last call can concern the watcher.
    pub fn take(&self) -> Option<Marked> {
        self.mark.unread().take()
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.watchers.unsubscribe(&self.interest, self.number);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cache::Entry;

    /// Position of `spec.nodeName` among the selectable fields of pods.
    fn node_name(row: &resources::resource::Resource) -> usize {
        row.selectable_fields.iter().position(|field| field == "spec.nodeName").unwrap()
    }

    fn pods() -> Arc<resources::resource::Resource> {
        resources::resource::builtin().into_iter().find(|row| row.plural == "pods").unwrap()
    }

    fn pod(name: &str, node: &str) -> Option<Arc<Entry>> {
        let object = json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "ns"},
            "spec": {"nodeName": node},
        });
        Some(Arc::new(Entry::read(&pods(), &objects::object::encode(&object).into(), 0).unwrap()))
    }

    fn change(name: &str, before: Option<Arc<Entry>>, now: Option<Arc<Entry>>) -> Arc<Change> {
        Arc::new(Change::new(1, Bytes::from(format!("ns/{name}")), now, before))
    }

    #[test]
    fn a_change_wakes_those_whom_it_can_concern() {
        let at = node_name(&pods());
        let node =
            |name: &str| Interest::Matching([Term::equals(Attribute::Field(at), name)].into());
        let interests = [
            Interest::Everything,
            Interest::Namespace("ns".into()),
            Interest::Namespace("other".into()),
            Interest::Name("a".into()),
            Interest::Object(Bytes::from_static(b"ns/a")),
            Interest::Object(Bytes::from_static(b"ns/b")),
            node("n1"),
            node("n2"),
            node(""),
        ];
        let watchers = Arc::new(Watchers::default());
        let subscriptions: Vec<_> =
            interests.iter().map(|interest| watchers.subscribe(interest.clone())).collect();
        let rows = [
            // A pod is created, bound, changed on its node, and deleted.
            (change("a", None, pod("a", "")), vec![0, 1, 3, 4, 8]),
            (change("a", pod("a", ""), pod("a", "n1")), vec![0, 1, 3, 4, 6, 8]),
            (change("a", pod("a", "n1"), pod("a", "n1")), vec![0, 1, 3, 4, 6]),
            (change("a", pod("a", "n1"), None), vec![0, 1, 3, 4, 6]),
            (change("b", None, pod("b", "n2")), vec![0, 1, 5, 7]),
        ];
        for (sequence, (change, expected)) in rows.into_iter().enumerate() {
            let sequence = sequence as u64;
            watchers.announce(&[(sequence, change)]);
            let marked = subscriptions.iter().enumerate();
            let marked: Vec<_> = marked
                .filter_map(|(at, subscription)| Some((at, subscription.take()?.sequences)))
                .collect();
            let expected: Vec<_> =
                expected.into_iter().map(|at| (at, sequence..=sequence)).collect();
            assert_eq!(marked, expected);
        }
        drop(subscriptions);
        let groups = watchers.lock();
        assert!(groups.marks.is_empty() && groups.routes.is_empty());
    }

    #[test]
    fn only_many_watchers_of_the_same_objects_pause() {
        for (count, milliseconds) in [(99, None), (200, Some(20)), (5000, Some(100))] {
            let watchers = Arc::new(Watchers::default());
            let many: Vec<_> =
                (0..count).map(|_| watchers.subscribe(Interest::Everything)).collect();
            let single = watchers.subscribe(Interest::Name("a".into()));
            watchers.announce(&[(1, change("a", None, pod("a", "")))]);
            assert_eq!(many[0].take_pause(), milliseconds.map(Duration::from_millis));
            assert_eq!((many[0].take_pause(), single.take_pause()), (None, None));
        }
    }

    #[test]
    fn a_mark_reaches_to_the_end_of_its_revision() {
        let watchers = Arc::new(Watchers::default());
        let subscription = watchers.subscribe(Interest::Name("a".into()));
        let made = |name| change(name, None, pod(name, ""));
        watchers.announce(&[(5, made("b")), (6, made("a")), (7, made("c"))]);
        assert_eq!(subscription.take(), Some(Marked { sequences: 6..=7, revision: 1 }));
    }

    #[tokio::test]
    async fn a_mark_spans_the_unread_changes() {
        let watchers = Arc::new(Watchers::default());
        let subscription = watchers.subscribe(Interest::Everything);
        let made = change("a", None, pod("a", ""));
        watchers.announce(&[(5, made.clone()), (6, made.clone())]);
        watchers.announce(&[(7, made)]);
        subscription.woken().await;
        let take = || subscription.take().map(|marked| marked.sequences);
        assert_eq!((take(), take()), (Some(5..=7), None));
        watchers.announce_reset();
        subscription.woken().await;
        assert_eq!(take(), Some(0..=0));
    }
}
