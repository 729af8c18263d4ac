//! Status of a ReplicaSet or ReplicationController.

use std::sync::Arc;

use client::light::Pod;
use jiff::Timestamp;

use super::Replicated;
use crate::kit::Requeue;
use crate::objects::{PodExt, ReplicaSetStatus};

const REPLICA_FAILURE: &str = "ReplicaFailure";

/// Computes the status from the owner's `active` Pods and the number of its `terminating` ones.
pub fn status<K: Replicated>(
    owner: &K,
    active: &[Arc<Pod>],
    terminating: usize,
    now: Timestamp,
) -> ReplicaSetStatus {
    let labels = owner.template().labels();
    let fully_labeled = active.iter().filter(|pod| {
        let own = pod.metadata.labels.as_ref();
        labels.iter().all(|(key, value)| own.and_then(|own| own.get(key)) == Some(value))
    });
    let ready = active.iter().filter(|pod| pod.is_ready());
    let available = active.iter().filter(|pod| pod.is_available(owner.min_ready_seconds(), now));
    ReplicaSetStatus {
        replicas: count(active.len()),
        fully_labeled_replicas: nonzero(fully_labeled.count()),
        ready_replicas: nonzero(ready.count()),
        available_replicas: nonzero(available.count()),
        terminating_replicas: K::COUNTS_TERMINATING.then(|| count(terminating)),
        observed_generation: owner.meta().generation,
        conditions: owner.current_status().conditions.clone(),
    }
}

/// Time until the next `active` Pod becomes available without any further change.
pub fn next_availability(active: &[Arc<Pod>], min_ready_seconds: i32, now: Timestamp) -> Requeue {
    let waits = active.iter().filter_map(|pod| pod.until_available(min_ready_seconds, now));
    waits.filter(|wait| !wait.is_zero()).min()
}

/// Records the reason and message of the last attempt's failure, or that it had none.
pub fn record_failure(
    status: &mut ReplicaSetStatus,
    failure: Option<(&str, String)>,
    now: Timestamp,
) {
    match failure {
        None => status.conditions.remove(REPLICA_FAILURE),
        // As upstream: the first failure is kept until it is resolved.
        Some(_) if status.conditions.get(REPLICA_FAILURE).is_some() => {}
        Some((reason, message)) => {
            _ = status.conditions.set(REPLICA_FAILURE, "True", reason, &message, now)
        }
    }
}

fn count(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

/// Upstream omits counts that are zero.
fn nonzero(number: usize) -> Option<i32> {
    (number > 0).then(|| count(number))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{at, pod, ready_at, replica_set, with_phase};

    fn ready(name: &str, second: i64) -> Arc<Pod> {
        Arc::new(ready_at(with_phase(pod(name), "Running"), second))
    }

    #[test]
    fn counts_ready_available_and_labelled() {
        let mut owner = replica_set("web", 3);
        owner.spec.min_ready_seconds = 10;
        owner.metadata.generation = Some(7);
        let mut unlabelled = pod("c");
        unlabelled.metadata.labels = None;
        let active = [ready("a", 85), ready("b", 95), Arc::new(unlabelled)];
        let status = status(&owner, &active, 1, at(100));
        let expected = ReplicaSetStatus {
            replicas: 3,
            fully_labeled_replicas: Some(2),
            ready_replicas: Some(2),
            available_replicas: Some(1),
            terminating_replicas: Some(1),
            observed_generation: Some(7),
            conditions: Default::default(),
        };
        assert_eq!(status, expected);
        let wait = next_availability(&active, 10, at(100));
        assert_eq!(wait, Some(std::time::Duration::from_secs(5)));
        assert_eq!(next_availability(&active, 0, at(100)), None);
    }

    #[test]
    fn a_failure_is_a_condition_until_it_is_over() {
        let mut status = ReplicaSetStatus::default();
        for (message, second) in [("quota", 100), ("again", 200)] {
            record_failure(&mut status, Some(("FailedCreate", message.into())), at(second));
            let condition = status.conditions.holding(REPLICA_FAILURE).unwrap();
            assert_eq!((&*condition.reason, &*condition.message), ("FailedCreate", "quota"));
        }
        record_failure(&mut status, None, at(300));
        assert!(status.conditions.is_empty());
    }

    #[test]
    fn a_pod_that_is_ready_in_the_year_9999_is_not_available() {
        let active = [ready("a", Timestamp::MAX.as_second())];
        assert_eq!(next_availability(&active, i32::MAX, at(100)), Some(base::time::FOREVER));
    }
}
