//! The orders that wait for a write of their Node, and the share of a Node's annotations that a namespace gets. Pure.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use client::local_volume::{self, Step};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

/// Steps in one Node. With their managed fields they take about 40 KiB. Further claims and deletions wait.
pub const MAX_STEPS: usize = 256;
/// An order may stand for long, as one for a disk that is away. One namespace's must leave room for the others'.
pub const MAX_STEPS_OF_NAMESPACE: usize = 64;
/// The least time between two writes of orders to a Node, and between two removals of answers.
pub const WRITE_INTERVAL: Duration = Duration::from_millis(300);
/// The least time between two writes that only ask whether the store is full.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// A reconciler that still wants an order has asked again within this time.
const WISH_LIFETIME: Duration = WRITE_INTERVAL.saturating_mul(3);

struct Wish {
    namespace: String,
    step: Step,
    time: Timestamp,
}

/// The orders for one node.
///
/// Each write stores the whole Node. So reconcilers only leave *wishes* here, and the one that
/// comes after [`WRITE_INTERVAL`] writes all of them. A wish holds for the version of the Node that its reconciler has
/// seen, which is also the write's precondition. A batch therefore has the same effect as its orders one by one.
///
/// Nothing here has to survive a restart. The caller has the clock, and writes the Node.
#[derive(Default)]
pub struct OrderQueue {
    /// The Node's version for which `wishes` and `standing` hold.
    resource_version: Option<String>,
    /// By the name of the volume.
    wishes: BTreeMap<String, Wish>,
    /// The namespaces of the Node's steps, by volume. Empty if neither a volume nor a claim tells it.
    standing: HashMap<String, String>,
    /// The namespaces of the last batch, which may have yet to show in the Node.
    last_batch: HashMap<String, String>,
    last_order: Option<Timestamp>,
    last_removal: Option<Timestamp>,
    last_probe: Option<Timestamp>,
}

fn has_passed(span: Duration, since: Timestamp, now: Timestamp) -> bool {
    // A clock that is set back must not hold up the orders.
    now.duration_since(since).unsigned_abs() >= span
}

/// True if a write may follow the `last` one, which it then becomes.
fn take_turn(last: &mut Option<Timestamp>, interval: Duration, now: Timestamp) -> bool {
    let is_due = last.is_none_or(|last| has_passed(interval, last, now));
    if is_due {
        *last = Some(now);
    }
    is_due
}

impl OrderQueue {
    /// Comes before the other calls for this version of the Node. `namespace_of` tells the namespace of a volume whose
    /// step another process has written.
    pub fn observe(&mut self, node: &ObjectMeta, namespace_of: impl Fn(&str) -> Option<String>) {
        if self.resource_version == node.resource_version {
            return;
        }
        self.resource_version.clone_from(&node.resource_version);
        self.wishes.clear();
        let mut known = std::mem::take(&mut self.standing);
        known.extend(self.last_batch.clone());
        for (volume, _) in local_volume::steps(node) {
            let namespace = known.remove(volume).filter(|namespace| !namespace.is_empty());
            let namespace = namespace.or_else(|| namespace_of(volume));
            self.standing.insert(volume.to_owned(), namespace.unwrap_or_default());
        }
    }

    /// True if the volume has a step or a wish already, or may get one.
    fn has_room(&self, volume: &str, namespace: &str) -> bool {
        if self.standing.contains_key(volume) || self.wishes.contains_key(volume) {
            return true;
        }
        let wished = self.wishes.values().map(|wish| &wish.namespace);
        let own = self.standing.values().chain(wished).filter(|other| *other == namespace);
        self.standing.len() + self.wishes.len() < MAX_STEPS && own.count() < MAX_STEPS_OF_NAMESPACE
    }

    /// True if the steps in the Node alone leave the volume no room, so that only a change of the Node helps.
    pub fn is_full_for(&self, volume: &str, namespace: &str) -> bool {
        let own = self.standing.values().filter(|other| *other == namespace);
        !self.standing.contains_key(volume)
            && (self.standing.len() >= MAX_STEPS || own.count() >= MAX_STEPS_OF_NAMESPACE)
    }

    /// False if the order has to wait for room.
    pub fn wish(&mut self, volume: &str, namespace: &str, step: Step, now: Timestamp) -> bool {
        self.wishes.retain(|_, wish| !has_passed(WISH_LIFETIME, wish.time, now));
        let has_room = self.has_room(volume, namespace);
        if has_room {
            let wish = Wish { namespace: namespace.to_owned(), step, time: now };
            self.wishes.insert(volume.to_owned(), wish);
        }
        has_room
    }

    /// The orders that the caller has to write. `None` if the last write is too recent.
    pub fn take_batch(&mut self, now: Timestamp) -> Option<Vec<(String, Step)>> {
        if !take_turn(&mut self.last_order, WRITE_INTERVAL, now) {
            return None;
        }
        let wishes = self.wishes.iter();
        self.last_batch =
            wishes.clone().map(|(volume, wish)| (volume.clone(), wish.namespace.clone())).collect();
        Some(wishes.map(|(volume, wish)| (volume.clone(), wish.step)).collect())
    }

    /// Lets the next reconciler write at once, so that each of them learns of a full store.
    pub fn note_failure(&mut self) {
        self.last_order = None;
        self.last_probe = None;
    }

    /// True if the caller may remove answers now.
    pub fn take_removal_turn(&mut self, now: Timestamp) -> bool {
        take_turn(&mut self.last_removal, WRITE_INTERVAL, now)
    }

    /// True if a reconciler whose order has no room may find out now whether the store is full.
    pub fn take_probe_turn(&mut self, now: Timestamp) -> bool {
        take_turn(&mut self.last_probe, PROBE_INTERVAL, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Timestamp = Timestamp::UNIX_EPOCH;

    fn node(version: &str, orders: &[(String, Step)]) -> ObjectMeta {
        let steps = orders.iter().map(|(volume, step)| (volume.as_str(), Some(*step)));
        let mut metadata = local_volume::patch(&ObjectMeta::default(), steps)["metadata"].take();
        metadata["resourceVersion"] = version.into();
        serde_json::from_value(metadata).expect("metadata")
    }

    /// The number of the namespace's 500 wishes that find room.
    fn flood(queue: &mut OrderQueue, namespace: &str) -> usize {
        let volumes = (0..500).map(|number| format!("pvc-{namespace}-{number}"));
        volumes.filter(|volume| queue.wish(volume, namespace, Step::Place, START)).count()
    }

    #[test]
    fn a_namespace_whose_orders_stand_leaves_room_for_others() {
        let mut queue = OrderQueue::default();
        queue.observe(&node("1", &[]), |_| None);
        assert_eq!(flood(&mut queue, "ci"), MAX_STEPS_OF_NAMESPACE);
        let batch = queue.take_batch(START).expect("the first write");
        queue.observe(&node("2", &batch), |_| None);
        assert!(!queue.has_room("pvc-more", "ci"));
        let others: usize =
            ["a", "b", "c", "d"].iter().map(|namespace| flood(&mut queue, namespace)).sum();
        assert_eq!(others, MAX_STEPS - MAX_STEPS_OF_NAMESPACE);
        queue.observe(&node("3", &batch[1..]), |_| None);
        assert!(queue.has_room("pvc-more", "ci"));
    }

    #[test]
    fn the_orders_from_before_a_restart_count_for_their_namespace() {
        let orders: Vec<_> = (0..MAX_STEPS_OF_NAMESPACE)
            .map(|number| (format!("pvc-{number}"), Step::Place))
            .collect();
        let mut queue = OrderQueue::default();
        queue.observe(&node("1", &orders), |_| Some("ci".to_owned()));
        assert_eq!(flood(&mut queue, "ci"), 0);
        assert_eq!(flood(&mut queue, "shop"), MAX_STEPS_OF_NAMESPACE);
    }

    #[test]
    fn a_batch_has_the_fresh_wishes_for_the_present_node() {
        let mut queue = OrderQueue::default();
        queue.observe(&node("1", &[]), |_| None);
        queue.wish("pvc-for-former-node", "a", Step::Delete, START);
        assert!(queue.take_batch(START).is_some() && queue.take_batch(START).is_none());
        queue.observe(&node("2", &[]), |_| None);
        queue.wish("pvc-forgotten", "a", Step::Delete, START);
        queue.wish("pvc-a", "a", Step::Delete, START + WRITE_INTERVAL);
        queue.wish("pvc-b", "b", Step::Create, START + WISH_LIFETIME);
        let wanted = vec![("pvc-a".to_owned(), Step::Delete), ("pvc-b".to_owned(), Step::Create)];
        assert_eq!(queue.take_batch(START + WISH_LIFETIME), Some(wanted));
    }
}
