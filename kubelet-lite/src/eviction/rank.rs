//! The order in which pods are evicted. Pure.

use objects::quantity::{Format, Quantity};

use super::Signal;
use super::tracker::Shortage;
use crate::pod::qos;
use crate::pod::types::Pod;

/// A pod is small if it uses less than the threshold divided by this.
const SMALL_DIVISOR: u64 = 10;

/// The least use for which a pod is evicted, given the use of each. Small pods go only if they fill the threshold
/// together.
pub fn least_use(shortage: Shortage, uses: &[u64]) -> u64 {
    let large = shortage.threshold / SMALL_DIVISOR;
    let small = uses.iter().copied().filter(|used| *used < large);
    let are_the_cause = small.fold(0, u64::saturating_add) >= shortage.threshold;
    if are_the_cause { 0 } else { large }
}

/// The least goes first: pods that use more than they request, by priority, then by the excess.
pub fn rank(pod: &Pod, signal: Signal, used: u64) -> (bool, i32, i64) {
    let spare = qos::requested(pod, signal.resource()).saturating_sub_unsigned(used);
    (spare >= 0, pod.spec.priority, spare)
}

/// Also true for process ids, which no pod can request.
pub fn is_within_request(pod: &Pod, signal: Signal, used: u64) -> bool {
    signal == Signal::Pids || rank(pod, signal, used).0
}

pub fn message(pod: &Pod, shortage: Shortage, used: u64) -> String {
    let resource = shortage.signal.resource();
    let [threshold, available] = [shortage.threshold, shortage.available].map(quantity);
    let low = format!(
        "The node was low on resource: {resource}. Threshold quantity: {threshold}, available: {available}. "
    );
    let requested = quantity(qos::requested(pod, resource).unsigned_abs());
    match used {
        0 => low,
        _ => format!("{low}The pod was using {}, request is {requested}. ", quantity(used)),
    }
}

pub fn quantity(amount: u64) -> Quantity {
    Quantity::new(amount.try_into().unwrap_or(i64::MAX), Format::BinarySi)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn excess_counts_before_priority() {
        let in_order =
            [(0, "0", 50), (0, "90", 100), (9, "0", 900), (-5, "100", 100), (0, "100", 10)];
        let ranks = in_order.map(|(priority, memory, used)| {
            let containers = json!([{"resources": {"requests": {"memory": memory}}}]);
            let pod = serde_json::from_value(
                json!({"spec": {"priority": priority, "containers": containers}}),
            );
            rank(&pod.expect("a pod"), Signal::Memory, used)
        });
        assert!(ranks.is_sorted_by(|a, b| a < b), "{ranks:?}");
    }

    #[test]
    fn no_pod_is_over_a_request_of_process_ids() {
        let within = [Signal::Pids, Signal::Memory]
            .map(|signal| is_within_request(&Pod::default(), signal, 3));
        assert_eq!(within, [true, false]);
    }

    #[test]
    fn small_pods_go_only_if_they_are_the_cause() {
        for (uses, least) in [
            (vec![1, 9], 10),
            (vec![1, 500], 10),
            (vec![9; 12], 0),
            ([vec![9; 12], vec![11]].concat(), 0),
        ] {
            let shortage = Shortage {
                signal: Signal::Disk,
                is_soft: false,
                spares_small_pods: true,
                threshold: 100,
                available: 0,
            };
            assert_eq!(least_use(shortage, &uses), least, "{uses:?}");
        }
    }
}
