//! Row and strategy of Leases.

use serde_json::Value;

use super::{Column, Resource, Strategy, checks};
use objects::validation::{FieldError, values};

pub fn row() -> Resource {
    Resource::row("Lease", "leases", LeaseStrategy)
        .creating_on_update()
        .updating_known_versions()
        .in_group("coordination.k8s.io")
        .columns(vec![
            Column::object_name(),
            Column::new("Holder", "string", "Who holds the lease.").at("spec.holderIdentity"),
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
        let detail = "must be greater than 0";
        let duration = checks::within(lease, "spec.leaseDurationSeconds", "", 1.., detail);
        let transitions = values::not_negative(lease, "spec.leaseTransitions", "");
        duration.into_iter().chain(transitions).collect()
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
        assert_eq!(Value::from(row().cells(&lease, 0)), json!(["n", "me", "<unknown>"]));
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
