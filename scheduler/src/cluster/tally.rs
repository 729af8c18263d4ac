//! Counts of placed pods that are kept from one cycle to the next.
//!
//! Affinity and spread need a count over all placed pods. The replicas of a workload all ask the
//! same question, so the answer is kept, and brought up to date from a journal of placements. Any
//! change of the topology drops everything.

use std::any::Any;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

use super::{Cluster, NodeId, NodeInfo, PodInfo};

/// Answers kept: up to four for each workload that is being scheduled.
const MAX_KEPT: usize = 64;

/// Placements after which an unused answer is dropped.
const MAX_JOURNAL: usize = 1024;

/// A sum over the placed pods. Of the pod to be scheduled it may depend only on what `is_alike`
/// compares; of nodes only on name, labels and taints.
pub trait Tally: Any + Clone + Send + Sync {
    /// Counts from scratch.
    fn of(pod: &PodInfo, cluster: &Cluster) -> Self;

    /// Counts `other` on `node`; `amount` is 1 or -1.
    fn add(
        &mut self,
        pod: &PodInfo,
        cluster: &Cluster,
        other: &PodInfo,
        node: &NodeInfo,
        amount: i64,
    );
}

#[derive(Default)]
pub(super) struct Tallies {
    /// The least recently used first.
    kept: Mutex<VecDeque<Kept>>,
    journal: VecDeque<(Arc<PodInfo>, NodeId, i64)>,
    /// Number of entries ever written to the journal.
    position: usize,
}

struct Kept {
    pod: Box<PodInfo>,
    tally: Arc<dyn Any + Send + Sync>,
    position: usize,
}

impl Tallies {
    /// Records a change on a node that exists.
    pub fn record(&mut self, pod: &Arc<PodInfo>, node: NodeId, amount: i64) {
        self.position += 1;
        self.journal.push_back((pod.clone(), node, amount));
        let kept = self.kept.get_mut().unwrap_or_else(PoisonError::into_inner);
        kept.retain(|kept| self.position - kept.position <= MAX_JOURNAL);
        let needed = kept.front().map_or(0, |oldest| self.position - oldest.position);
        self.journal.drain(..self.journal.len() - needed);
    }

    pub fn get<T: Tally>(&self, pod: &PodInfo, cluster: &Cluster) -> Arc<T> {
        let mut all = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let found = all.iter().rposition(|kept| kept.tally.is::<T>() && is_alike(&kept.pod, pod));
        let (pod, tally) = match found.and_then(|index| all.remove(index)) {
            Some(kept) => {
                let mut tally: Arc<T> = kept.tally.downcast().expect("it was found by its type");
                let first = self.journal.len() - (self.position - kept.position);
                for (other, node, amount) in self.journal.range(first..) {
                    Arc::make_mut(&mut tally).add(
                        pod,
                        cluster,
                        other,
                        cluster.node(*node),
                        *amount,
                    );
                }
                (kept.pod, tally)
            }
            None => (Box::new(pod.clone()), Arc::new(T::of(pod, cluster))),
        };
        if all.len() == MAX_KEPT {
            all.pop_front();
        }
        all.push_back(Kept { pod, tally: tally.clone(), position: self.position });
        tally
    }
}

fn is_alike(one: &PodInfo, other: &PodInfo) -> bool {
    one.labels == other.labels
        && one.key.namespace == other.key.namespace
        && one.rules == other.rules
        && one.affinity == other.affinity
        && one.tolerations == other.tolerations
}
