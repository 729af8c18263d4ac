//! Decision about an owner's Pods: the number to create, or the Pods to delete.

use std::sync::Arc;

use client::light::Pod;
use jiff::Timestamp;

use super::rank;
use crate::kit::BURST;

#[derive(Debug)]
pub enum Plan {
    Nothing,
    Create(usize),
    Delete(Vec<Arc<Pod>>),
}

/// Decides. `active` are the owner's active Pods; `related` those of all owners with the same
/// controller (of all ReplicaSets of a Deployment), whose distribution over nodes affects the
/// choice.
pub fn plan(desired: i32, mut active: Vec<Arc<Pod>>, related: &[Arc<Pod>], now: Timestamp) -> Plan {
    let desired = usize::try_from(desired).unwrap_or(0);
    match active.len().cmp(&desired) {
        std::cmp::Ordering::Equal => Plan::Nothing,
        std::cmp::Ordering::Less => Plan::Create((desired - active.len()).min(BURST)),
        std::cmp::Ordering::Greater => {
            let excess = (active.len() - desired).min(BURST);
            if excess < active.len() {
                rank::sort_for_deletion(&mut active, related, now);
                active.truncate(excess);
            }
            Plan::Delete(active)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::pod;

    fn pods(count: usize) -> Vec<Arc<Pod>> {
        (0..count).map(|index| Arc::new(pod(&format!("p{index}")))).collect()
    }

    fn counted(plan: Plan) -> (usize, usize) {
        match plan {
            Plan::Nothing => (0, 0),
            Plan::Create(count) => (count, 0),
            Plan::Delete(pods) => (0, pods.len()),
        }
    }

    #[test]
    fn creates_what_is_missing_and_deletes_what_is_too_much() {
        let cases = [
            (3, 3, (0, 0)),
            (3, 0, (3, 0)),
            (3, 5, (0, 2)),
            (0, 5, (0, 5)),
            (-1, 2, (0, 2)),
            (2000, 0, (BURST, 0)),
            (0, 2000, (0, BURST)),
        ];
        for (desired, existing, expected) in cases {
            let existing = pods(existing);
            let plan = plan(desired, existing.clone(), &existing, Timestamp::UNIX_EPOCH);
            assert_eq!(counted(plan), expected, "{desired} desired, {} there", existing.len());
        }
    }
}
