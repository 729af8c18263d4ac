//! ResourceClaim.

use serde_json::{Value, json};

use super::{GROUP, claim_status, device_claim};
use crate::resource::{Column, Resource, Strategy};
use objects::fields::{at, same_at};
use objects::validation::FieldError;

pub fn row() -> Resource {
    Resource::row("ResourceClaim", "resourceclaims", ClaimStrategy)
        .in_group(GROUP)
        .returning_deleted()
        .status()
        .status_keeps_metadata()
        .columns(vec![
            Column::object_name(),
            Column::new("State", "string", "Whether the claim has its devices.")
                .by(|claim, _| claim_status::state(claim).into()),
            Column::age(),
        ])
}

struct ClaimStrategy;

impl Strategy for ClaimStrategy {
    fn prepare_for_create(&self, claim: &mut Value) {
        claim["status"] = json!({});
    }

    fn prepare_for_status_update(&self, claim: &mut Value, old: &Value) {
        claim_status::drop_released_reports(claim, old);
    }

    fn validate(&self, claim: &Value) -> Vec<FieldError> {
        device_claim::validate(at(claim, "spec.devices").unwrap_or(&Value::Null), "spec.devices")
    }

    fn validate_update(&self, claim: &Value, old: &Value) -> Vec<FieldError> {
        if same_at(claim, old, "spec") {
            return Vec::new();
        }
        let mut errors = self.validate(claim);
        // Upstream shows null here.
        errors.push(FieldError::invalid("spec", Value::Null, "field is immutable"));
        errors
    }

    fn validate_status_update(&self, claim: &Value, old: &Value) -> Vec<FieldError> {
        claim_status::validate(claim, old)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_stays_as_it_is() {
        let with = |class: &str| {
            json!({"spec": {"devices": {"requests": [{"name": "a", "exactly": {
                "deviceClassName": class, "allocationMode": "ExactCount", "count": 1}}]}}})
        };
        assert_eq!(ClaimStrategy.validate_update(&with("a"), &with("a")), []);
        assert_eq!(ClaimStrategy.validate_update(&with("b"), &with("a")).len(), 1);
    }
}
