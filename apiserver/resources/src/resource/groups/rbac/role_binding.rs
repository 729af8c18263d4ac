//! RoleBinding.

use serde_json::Value;

use super::{GROUP, binding};
use crate::resource::{Resource, Strategy};
use objects::validation::{FieldError, names};

pub fn row() -> Resource {
    Resource::row("RoleBinding", "rolebindings", RoleBindingStrategy)
        .in_group(GROUP)
        .named_by(names::path_segment)
        .columns(binding::columns())
}

struct RoleBindingStrategy;

impl Strategy for RoleBindingStrategy {
    fn validate(&self, binding: &Value) -> Vec<FieldError> {
        binding::validate(binding, &["Role", "ClusterRole"], false)
    }

    fn validate_update(&self, binding: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(binding);
        errors.extend(binding::validate_same_role(binding, old));
        errors
    }

    fn cells(&self, binding: &Value, now: i64) -> Option<Vec<Value>> {
        Some(binding::cells(binding, now))
    }
}
