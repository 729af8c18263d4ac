//! Eviction rate of a zone, from the number of nodes that are not ready.
//!
//! One failed node is an ordinary failure; half a zone is probably a network failure; if all nodes
//! fail at once, most likely the control plane itself is cut off. The more nodes are down, the
//! fewer are evicted.

use std::time::Duration;

use client::Cache;
use client::cache::Term;
use client::light::Node;

use crate::config::Timings;
use crate::objects::Light;

/// Up to this many nodes down, a zone never counts as disrupted.
const TOLERATED_FAILURES: usize = 2;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Zone(String);

impl Zone {
    pub fn of(node: &Node) -> Self {
        let label = |key| node.label(key).unwrap_or_default();
        let region = label("topology.kubernetes.io/region");
        Self(format!("{region}/{}", label("topology.kubernetes.io/zone")))
    }
}

/// Rate at which the nodes of a zone may get NoExecute taints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EvictionRate {
    /// One node per interval.
    OnePer(Duration),
    /// No further node; nodes that are tainted keep their taints.
    Paused,
    /// No node; existing taints are removed.
    Suspended,
}

/// Index of nodes by readiness, in the cluster and in their zone.
fn by_readiness(node: &Node) -> Vec<Term> {
    vec![Term::of(node.is_ready()), Term::of((Zone::of(node), node.is_ready()))]
}

pub fn eviction_rate(nodes: &Cache<Node>, zone: &Zone, timings: &Timings) -> EvictionRate {
    let count = |term| nodes.count(by_readiness, term);
    let (up, down) = (count(Term::of((zone, true))), count(Term::of((zone, false))));
    if up == 0 && count(Term::of(true)) == 0 {
        return EvictionRate::Suspended;
    }
    let total = up + down;
    // Node counts are far below 2^53.
    #[allow(clippy::cast_precision_loss)]
    let share = down as f64 / total.max(1) as f64;
    // If the whole zone is down, its Pods are evicted at the normal rate and replaced in other
    // zones.
    let partial = up > 0 && down > TOLERATED_FAILURES && share >= timings.unhealthy_zone_threshold;
    if !partial {
        EvictionRate::OnePer(timings.eviction_interval)
    } else if total > timings.large_cluster_size {
        EvictionRate::OnePer(timings.secondary_eviction_interval)
    } else {
        EvictionRate::Paused
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::node;

    fn nodes(zone: &str, up: usize, down: usize) -> Vec<Node> {
        let state = |index| if index < up { "True" } else { "Unknown" };
        (0..up + down)
            .map(|index| {
                let mut node = node(&format!("{zone}-{index}"), state(index));
                let labels = node.metadata.labels.get_or_insert_default();
                labels.insert("topology.kubernetes.io/zone".to_owned(), zone.to_owned());
                node
            })
            .collect()
    }

    #[test]
    fn more_failed_nodes_mean_fewer_evictions() {
        let timings = Timings::default();
        let usual = EvictionRate::OnePer(timings.eviction_interval);
        let slow = EvictionRate::OnePer(timings.secondary_eviction_interval);
        let cases = [
            ("one of three", (2, 1), (0, 0), usual),
            ("two of three are few", (1, 2), (0, 0), usual),
            ("most of a small zone", (1, 3), (0, 0), EvictionRate::Paused),
            ("most of a large zone", (20, 40), (0, 0), slow),
            ("half of a zone", (5, 5), (0, 0), usual),
            ("a whole zone of two", (0, 5), (5, 0), usual),
            ("everything", (0, 1), (0, 0), EvictionRate::Suspended),
            ("everything in two zones", (0, 5), (0, 5), EvictionRate::Suspended),
        ];
        for (what, here, there, expected) in cases {
            let mut all = nodes("here", here.0, here.1);
            let zone = Zone::of(&all[0]);
            all.extend(nodes("there", there.0, there.1));
            assert_eq!(eviction_rate(&Cache::of(all), &zone, &timings), expected, "{what}");
        }
    }
}
