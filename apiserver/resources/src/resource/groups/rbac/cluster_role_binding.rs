//! ClusterRoleBinding.

use serde_json::Value;

use super::{GROUP, binding};
use crate::resource::{Resource, Strategy};
use objects::validation::{FieldError, names};

pub fn row() -> Resource {
    Resource::row("ClusterRoleBinding", "clusterrolebindings", ClusterRoleBindingStrategy)
        .in_group(GROUP)
        .cluster_scoped()
        .named_by(names::path_segment)
        .columns(binding::columns())
}

struct ClusterRoleBindingStrategy;

impl Strategy for ClusterRoleBindingStrategy {
    fn validate(&self, binding: &Value) -> Vec<FieldError> {
        binding::validate(binding, &["ClusterRole"], true)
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
