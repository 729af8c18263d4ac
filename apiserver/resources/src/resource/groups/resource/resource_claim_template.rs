//! ResourceClaimTemplate.

use serde_json::Value;

use super::{GROUP, device_claim};
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::at;
use objects::validation::{FieldError, values};

pub fn row() -> Resource {
    Resource::row("ResourceClaimTemplate", "resourceclaimtemplates", TemplateStrategy)
        .in_group(GROUP)
        .returning_deleted()
        .columns(vec![Column::object_name(), Column::age()])
}

struct TemplateStrategy;

impl Strategy for TemplateStrategy {
    fn validate(&self, template: &Value) -> Vec<FieldError> {
        let mut errors = checks::template_metadata(&template["spec"], "spec");
        let devices = at(template, "spec.spec.devices").unwrap_or(&Value::Null);
        errors.extend(device_claim::validate(devices, "spec.spec.devices"));
        errors
    }

    fn validate_update(&self, template: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(template);
        errors.extend(values::unchanged(template, old, "spec"));
        errors
    }
}
