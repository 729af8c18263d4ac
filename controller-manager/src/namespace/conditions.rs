//! Conditions of a terminating namespace: the reasons why it still exists.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::kit::Conditions;

/// Result of one sweep of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SweepResult {
    pub discovery_errors: Vec<String>,
    pub deletion_errors: Vec<String>,
    /// Number of remaining objects, by `pods`, `deployments.apps`, …
    pub remaining: BTreeMap<String, usize>,
    /// Number of remaining objects, by finalizer.
    pub finalizers: BTreeMap<String, usize>,
}

impl SweepResult {
    pub fn is_empty(&self) -> bool {
        self.discovery_errors.is_empty()
            && self.deletion_errors.is_empty()
            && self.remaining.is_empty()
    }
}

/// Makes `conditions` report `result`.
pub fn report(conditions: &mut Conditions, result: &SweepResult, now: Timestamp) {
    let counted = |counts: &BTreeMap<String, usize>, verb: &str| -> Vec<String> {
        counts
            .iter()
            .map(|(name, count)| format!("{name} {verb} {count} resource instances"))
            .collect()
    };
    // Type, details, and the reason and message with and without any details.
    let rows = [
        (
            "NamespaceDeletionDiscoveryFailure",
            &result.discovery_errors,
            ("DiscoveryFailed", "Discovery failed for some groups"),
            ("ResourcesDiscovered", "All resources successfully discovered"),
        ),
        (
            "NamespaceDeletionGroupVersionParsingFailure",
            &Vec::new(),
            ("", ""),
            ("ParsedGroupVersions", "All legacy kube types successfully parsed"),
        ),
        (
            "NamespaceDeletionContentFailure",
            &result.deletion_errors,
            ("ContentDeletionFailed", "Failed to delete all resource types"),
            ("ContentDeleted", "All content successfully deleted, may be waiting on finalization"),
        ),
        (
            "NamespaceContentRemaining",
            &counted(&result.remaining, "has"),
            ("SomeResourcesRemain", "Some resources are remaining"),
            ("ContentRemoved", "All content successfully removed"),
        ),
        (
            "NamespaceFinalizersRemaining",
            &counted(&result.finalizers, "in"),
            ("SomeFinalizersRemain", "Some content in the namespace has finalizers remaining"),
            ("ContentHasNoFinalizers", "All content-preserving finalizers finished"),
        ),
    ];
    for (kind, details, (reason, intro), fine) in rows {
        if details.is_empty() {
            conditions.set(kind, "False", fine.0, fine.1, now);
        } else {
            conditions.set(kind, "True", reason, &format!("{intro}: {}", details.join(", ")), now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::stamp;
    use crate::fixtures::at;

    #[test]
    fn messages_are_upstreams_and_times_move_with_the_status() {
        let result = SweepResult {
            remaining: [("configmaps".into(), 2), ("pods".into(), 1)].into(),
            finalizers: [("example.com/hold".into(), 2)].into(),
            ..SweepResult::default()
        };
        let mut conditions = Conditions::default();
        for (result, second) in [(&SweepResult::default(), 1), (&result, 2), (&result, 3)] {
            report(&mut conditions, result, at(second));
        }
        for (kind, status, second, message) in [
            (
                "NamespaceContentRemaining",
                "True",
                2,
                "Some resources are remaining: configmaps has 2 resource instances, pods has 1 \
                 resource instances",
            ),
            (
                "NamespaceFinalizersRemaining",
                "True",
                2,
                "Some content in the namespace has finalizers remaining: example.com/hold in 2 \
                 resource instances",
            ),
            (
                "NamespaceDeletionDiscoveryFailure",
                "False",
                1,
                "All resources successfully discovered",
            ),
        ] {
            let condition = conditions.get(kind).unwrap();
            assert_eq!((&*condition.status, &*condition.message), (status, message));
            assert_eq!(condition.last_transition_time, Some(stamp(at(second))));
        }
    }
}
