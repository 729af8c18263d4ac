//! The queue's lists, and the transitions of pods between them.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use base::order::Order;
use base::spare::Spare;
use tokio::time::Instant;

use super::entry::{Entry, Place, Popped};
use crate::cluster::PodInfo;
use crate::framework::{Events, Profile};

/// An unschedulable pod is retried after this time even if no event occurred that is known to help
/// it. Upstream's value.
const MAX_UNSCHEDULABLE: Duration = Duration::from_secs(5 * 60);

type Uid = Arc<str>;

/// The scheduling queue; see the module. Every pod is in `entries`; the ordered maps give the
/// order.
#[derive(Default)]
pub struct SchedulingQueue {
    entries: HashMap<Uid, Entry>,
    active: BTreeMap<(i64, u64), Uid>,
    backoff: BTreeMap<(Instant, u64), Uid>,
    unschedulable: BTreeMap<(Instant, u64), Uid>,
    /// The unschedulable pods that events of other pods can help. Kept apart because they are few,
    /// while there is such an event for every pod that is bound.
    by_pods: BTreeMap<(Instant, u64), Uid>,
    tickets: u64,
}

impl SchedulingQueue {
    /// Adds or updates a pod. A new pod, and one with a relevant change, is ready at once if its
    /// PreEnqueue plug-ins accept it; an equal one changes nothing. An update of a pod in flight is
    /// kept until the pod returns to the queue.
    pub fn set(&mut self, pod: Arc<PodInfo>, profile: &Profile, now: Instant) {
        let Some(entry) = self.entries.get_mut(&pod.uid) else {
            let uid = pod.uid.clone();
            let entry = Entry {
                pod,
                attempts: 0,
                first_attempt: None,
                place: Place::Gated,
                ticket: 0,
                failed_at: now,
                waits_for: Events::ALL,
                errored: false,
            };
            self.entries.insert(uid.clone(), entry);
            return self.activate(&uid, profile);
        };
        if entry.pod == pod {
            return;
        }
        let uid = pod.uid.clone();
        entry.pod = pod;
        if entry.place != Place::InFlight {
            self.activate(&uid, profile);
        }
    }

    /// Removes a pod that was deleted, bound, or taken over by another scheduler.
    pub fn remove(&mut self, uid: &str) {
        self.unlist(uid);
        self.entries.remove(uid);
        self.entries.release_spare();
    }

    /// The next pod to schedule. It stays in the queue as in flight until `unschedulable`, `failed`
    /// or `remove` is called.
    pub fn pop(&mut self, profile: &Profile, now: Instant) -> Option<Popped> {
        self.flush(profile, now);
        let uid = match self.active.first_key_value() {
            Some((_, uid)) => uid.clone(),
            None => self.backoff.values().find(|uid| !self.entries[*uid].errored)?.clone(),
        };
        self.unlist(&uid);
        let entry = self.entries.get_mut(&uid).expect("a listed pod has an entry");
        entry.place = Place::InFlight;
        entry.first_attempt.get_or_insert(now);
        entry.attempts = entry.attempts.saturating_add(1);
        Some(Popped { pod: entry.pod.clone(), attempts: entry.attempts })
    }

    /// Returns a popped pod that fits on no node; the events in `waits_for` may help. A pod that
    /// changed since it was popped is retried.
    pub fn unschedulable(
        &mut self,
        popped: &Popped,
        waits_for: Events,
        profile: &Profile,
        now: Instant,
    ) {
        let Some(entry) = self.entries.get_mut(&popped.pod.uid) else { return };
        entry.failed_at = now;
        entry.errored = false;
        entry.waits_for = if waits_for.is_none() { Events::ALL } else { waits_for };
        let uid = popped.pod.uid.clone();
        if entry.pod != popped.pod {
            return self.activate(&uid, profile);
        }
        self.list(&uid, Place::Unschedulable { since: now });
    }

    /// Returns a popped pod that could not be bound; it is retried after its backoff.
    pub fn failed(&mut self, uid: &Uid, now: Instant) {
        let Some(entry) = self.entries.get_mut(uid) else { return };
        entry.failed_at = now;
        entry.errored = true;
        let until = entry.backoff_until();
        self.list(uid, Place::Backoff { until });
    }

    /// Handles a cluster event. Unschedulable pods that wait for such an event, and that `helps`
    /// returns true for, are retried when their backoff is over. Pods that wait for `ALL` are
    /// retried after every event, since it is not known what helps them.
    pub fn on_event(&mut self, event: Events, profile: &Profile, helps: impl Fn(&PodInfo) -> bool) {
        let waiting = if event == Events::PODS { &self.by_pods } else { &self.unschedulable };
        let helped: Vec<Uid> = waiting
            .values()
            .filter(|uid| {
                let entry = &self.entries[*uid];
                entry.waits_for == Events::ALL
                    || entry.waits_for.intersects(event) && helps(&entry.pod)
            })
            .cloned()
            .collect();
        for uid in helped {
            self.retry(&uid, profile);
        }
    }

    /// Retries an unschedulable pod at once, whatever it waits for.
    pub fn wake(&mut self, uid: &Uid, profile: &Profile) {
        if self
            .entries
            .get(uid)
            .is_some_and(|entry| matches!(entry.place, Place::Unschedulable { .. }))
        {
            self.activate(uid, profile);
        }
    }

    /// Asks the PreEnqueue plug-ins again about the pods that they keep out, oldest first.
    pub fn ungate(&mut self, profile: &Profile) {
        let gated = self.entries.iter().filter(|(_, entry)| entry.place == Place::Gated);
        let mut gated: Vec<_> = gated.map(|(uid, entry)| (entry.ticket, uid.clone())).collect();
        gated.order();
        gated.iter().for_each(|(_, uid)| self.activate(uid, profile));
    }

    /// The number of attempts to schedule a pod, and the start of the first. `None` before that.
    pub fn attempts(&self, uid: &str) -> Option<(u32, Instant)> {
        let entry = self.entries.get(uid)?;
        Some((entry.attempts, entry.first_attempt?))
    }

    /// Number of waiting pods by upstream's names of the lists.
    pub fn lengths(&self) -> [(&'static str, usize); 4] {
        [
            ("active", self.active.len()),
            ("backoff", self.backoff.len()),
            ("gated", self.entries.values().filter(|entry| entry.place == Place::Gated).count()),
            ("unschedulable", self.unschedulable.len()),
        ]
    }

    /// The earliest time at which a pod becomes ready without an event.
    pub fn next_due(&self) -> Option<Instant> {
        let backoff = self.backoff.keys().next().map(|(until, _)| *until);
        let stale = self.unschedulable.keys().next().map(|(since, _)| *since + MAX_UNSCHEDULABLE);
        backoff.into_iter().chain(stale).min()
    }

    /// Number of pods in the queue: waiting, gated or in flight.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn contains(&self, uid: &str) -> bool {
        self.entries.contains_key(uid)
    }

    fn flush(&mut self, profile: &Profile, now: Instant) {
        while let Some(((since, _), uid)) = self.unschedulable.first_key_value()
            && *since + MAX_UNSCHEDULABLE <= now
        {
            let uid = uid.clone();
            self.retry(&uid, profile);
        }
        while let Some(((until, _), uid)) = self.backoff.first_key_value()
            && *until <= now
        {
            let uid = uid.clone();
            self.activate(&uid, profile);
        }
    }

    fn retry(&mut self, uid: &Uid, profile: &Profile) {
        let entry = &self.entries[uid];
        match profile.admits(&entry.pod) {
            Ok(()) => {
                let until = entry.backoff_until();
                self.list(uid, Place::Backoff { until });
            }
            Err(_) => self.list(uid, Place::Gated),
        }
    }

    fn activate(&mut self, uid: &Uid, profile: &Profile) {
        let pod = &self.entries[uid].pod;
        let place = match profile.admits(pod) {
            Ok(()) => Place::Active { rank: profile.queue_sort.rank(pod) },
            Err(_) => Place::Gated,
        };
        self.list(uid, place);
    }

    fn list(&mut self, uid: &Uid, place: Place) {
        self.unlist(uid);
        self.tickets += 1;
        let ticket = self.tickets;
        let entry = self.entries.get_mut(uid).expect("only known pods are listed");
        (entry.place, entry.ticket) = (place, ticket);
        let uid = uid.clone();
        match place {
            Place::Active { rank } => drop(self.active.insert((rank, ticket), uid)),
            Place::Backoff { until } => drop(self.backoff.insert((until, ticket), uid)),
            Place::Unschedulable { since } => {
                if entry.waits_for.intersects(Events::PODS) {
                    self.by_pods.insert((since, ticket), uid.clone());
                }
                drop(self.unschedulable.insert((since, ticket), uid));
            }
            Place::Gated | Place::InFlight => {}
        }
    }

    fn unlist(&mut self, uid: &str) {
        let Some(entry) = self.entries.get(uid) else { return };
        match entry.place {
            Place::Active { rank } => drop(self.active.remove(&(rank, entry.ticket))),
            Place::Backoff { until } => drop(self.backoff.remove(&(until, entry.ticket))),
            Place::Unschedulable { since } => {
                self.by_pods.remove(&(since, entry.ticket));
                drop(self.unschedulable.remove(&(since, entry.ticket)));
            }
            Place::Gated | Place::InFlight => {}
        }
    }
}
