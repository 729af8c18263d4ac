//! Row and strategy of Leases.

use serde_json::Value;

use super::age::age;
use super::{Column, Resource, Strategy};
use objects::fields::{at, text};
use objects::validation::FieldError;

pub fn row() -> Resource {
    Resource::row("Lease", "leases", LeaseStrategy)
        .creating_on_update()
        .updating_known_versions()
        .in_group("coordination.k8s.io")
        .columns(vec![
            Column::object_name(),
            Column::new("Holder", "string", "Who holds the lease."),
            Column::age(),
        ])
}

struct LeaseStrategy;

/// As upstream, unless coordinated leader election is turned on.
fn drop_election(lease: &mut Value) {
    if let Some(spec) = lease.get_mut("spec").and_then(Value::as_object_mut) {
        spec.remove("strategy");
        spec.remove("preferredHolder");
    }
}

impl Strategy for LeaseStrategy {
    fn prepare_for_create(&self, lease: &mut Value) {
        drop_election(lease);
    }

    fn prepare_for_update(&self, lease: &mut Value, _old: &Value) {
        drop_election(lease);
    }

    fn validate(&self, lease: &Value) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let number = |field| at(lease, field).and_then(Value::as_i64);
        if let Some(seconds) = number("spec.leaseDurationSeconds").filter(|seconds| *seconds <= 0) {
            errors.push(FieldError::invalid(
                "spec.leaseDurationSeconds",
                seconds,
                "must be greater than 0",
            ));
        }
        if let Some(count) = number("spec.leaseTransitions").filter(|count| *count < 0) {
            errors.push(FieldError::invalid(
                "spec.leaseTransitions",
                count,
                "must be greater than or equal to 0",
            ));
        }
        errors
    }

    fn cells(&self, lease: &Value, now: i64) -> Option<Vec<Value>> {
        Some(vec![
            text(lease, "metadata.name").into(),
            text(lease, "spec.holderIdentity").into(),
            age(lease, now).into(),
        ])
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn cells_and_faults() {
        let lease = json!({"metadata": {"name": "n"}, "spec": {"holderIdentity": "me"}});
        assert_eq!(Value::from(LeaseStrategy.cells(&lease, 0)), json!(["n", "me", "<unknown>"]));
        assert_eq!(LeaseStrategy.validate(&lease), []);
        let mut elected = json!({"spec": {"holderIdentity": "a", "strategy": "OldestEmulationVersion",
            "preferredHolder": "b"}});
        LeaseStrategy.prepare_for_create(&mut elected);
        assert_eq!(elected, json!({"spec": {"holderIdentity": "a"}}));
        let bad = json!({"spec": {"leaseDurationSeconds": 0, "leaseTransitions": -1}});
        assert_eq!(
            aggregate(&LeaseStrategy.validate(&bad)),
            "[spec.leaseDurationSeconds: Invalid value: 0: must be greater than 0, \
             spec.leaseTransitions: Invalid value: -1: must be greater than or equal to 0]"
        );
    }
}
