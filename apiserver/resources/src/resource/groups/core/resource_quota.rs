//! ResourceQuota.

use base::order::Order;
use serde_json::{Value, json};

use super::{quota_scopes, resource_names};
use crate::resource::{Column, Resource, Strategy};
use objects::amounts::{amount, quantity, validate_quantity};
use objects::fields::{items, map};
use objects::validation::FieldError;

pub fn row() -> Resource {
    Resource::row("ResourceQuota", "resourcequotas", QuotaStrategy)
        .short_names(&["quota"])
        .returning_deleted()
        .status()
        .columns(vec![
            Column::object_name(),
            Column::new("Request", "string", "Used and allowed amounts.")
                .by(|quota, _| used(quota, false).into()),
            Column::new("Limit", "string", "Used and allowed limits.")
                .by(|quota, _| used(quota, true).into()),
            Column::age(),
        ])
}

/// `pods: 3/10, …`: the limits, or all the rest.
fn used(quota: &Value, limits: bool) -> String {
    let shown = |path: &str, name: &str| {
        amount(quota, path, name).map_or_else(|| "0".to_owned(), |amount| amount.to_string())
    };
    let mut names: Vec<&String> =
        map(quota, "status.hard").into_iter().flat_map(|hard| hard.keys()).collect();
    names.order();
    names
        .into_iter()
        .filter(|name| name.starts_with("limits.") == limits)
        .map(|name| {
            format!("{name}: {}/{}", shown("status.used", name), shown("status.hard", name))
        })
        .collect::<Vec<_>>()
        .join(", ")
}

struct QuotaStrategy;

impl Strategy for QuotaStrategy {
    fn prepare_for_create(&self, quota: &mut Value) {
        quota["status"] = json!({});
    }

    fn validate(&self, quota: &Value) -> Vec<FieldError> {
        let mut errors = validate_amounts(quota, "spec.hard");
        errors.extend(quota_scopes::validate(quota));
        errors
    }

    fn validate_update(&self, quota: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(quota);
        let sorted = |quota: &Value| {
            let mut scopes: Vec<String> =
                items(quota, "spec.scopes").iter().map(Value::to_string).collect();
            scopes.order();
            scopes.dedup();
            scopes
        };
        if sorted(quota) != sorted(old) {
            let shown = objects::fields::at(quota, "spec.scopes").cloned();
            errors.push(FieldError::invalid(
                "spec.scopes",
                shown.unwrap_or_default(),
                "field is immutable",
            ));
        }
        errors
    }

    fn validate_status_update(&self, quota: &Value, _old: &Value) -> Vec<FieldError> {
        let mut errors = validate_amounts(quota, "status.hard");
        errors.extend(validate_amounts(quota, "status.used"));
        errors
    }

    fn warnings(&self, quota: &Value) -> Vec<String> {
        let resources = ["cpu", "memory", "storage", "ephemeral-storage"];
        resources.into_iter().filter_map(|resource| request_warning(quota, resource)).collect()
    }
}

/// Warns if more of a resource may be requested than its limits may add up to.
fn request_warning(quota: &Value, resource: &str) -> Option<String> {
    let hard = |name: &str| amount(quota, "spec.hard", name);
    let limit = hard(&format!("limits.{resource}"))?;
    let prefixed = format!("requests.{resource}");
    let is_short = hard(&prefixed).is_none() && matches!(resource, "cpu" | "memory");
    let name = if is_short { resource } else { prefixed.as_str() };
    let request = hard(name)?;
    (request > limit).then(|| {
        format!("ResourceQuota {name} ({request}) should be less than limits.{resource} ({limit})")
    })
}

fn validate_amounts(quota: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (name, value) in map(quota, path).into_iter().flatten() {
        let path = format!("{path}[{name}]");
        errors.extend(resource_names::validate(name, &path));
        if !name.contains('/') && !resource_names::is_standard_for_quota(name) {
            let detail = "must be a standard resource for quota";
            errors.push(FieldError::invalid(&path, name.as_str(), detail));
        }
        errors.extend(validate_quantity(value, &path));
        if let Some(amount) = quantity(value)
            && resource_names::is_whole(name)
            && amount.milli_value() % 1000 != 0
        {
            errors.push(FieldError::invalid(&path, amount.to_string(), "must be an integer"));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_have_known_names_and_whole_numbers() {
        let quota = json!({"spec": {"hard": {"gpus": "1", "pods": "1500m", "requests.cpu": "500m",
            "count/deployments.apps": "5"}}});
        let fields: Vec<String> =
            QuotaStrategy.validate(&quota).into_iter().map(|error| error.field).collect();
        assert_eq!(fields, ["spec.hard[gpus]", "spec.hard[gpus]", "spec.hard[pods]"]);
    }

    #[test]
    fn usage_is_shown_in_two_columns() {
        let quota = json!({"status": {"hard": {"pods": "10", "limits.cpu": "4"},
            "used": {"pods": "3"}}});
        assert_eq!(
            (used(&quota, false).as_str(), used(&quota, true).as_str()),
            ("pods: 3/10", "limits.cpu: 0/4")
        );
    }
}
