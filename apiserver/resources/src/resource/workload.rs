//! Shared validation, warnings and columns of kinds with a pod template.

use serde_json::Value;

use super::labels::{container_cell, format_selector};
use super::{Column, pod_spec};
use objects::fields::{at, items, map, number, same_at, text};
use objects::selector::LabelSelector;
use objects::validation::{FieldError, names, values};

/// Refuses negative numbers in these fields of the status.
pub(super) fn validate_counts(object: &Value, fields: &[&str]) -> Vec<FieldError> {
    let check = |field: &&str| values::not_negative(&object["status"], field, "status");
    fields.iter().filter_map(check).collect()
}

/// Refuses a `collisionCount` that falls or disappears: the names that have collided would be tried again.
pub(super) fn validate_collisions(object: &Value, old: &Value) -> Option<FieldError> {
    const PATH: &str = "status.collisionCount";
    let count = at(object, PATH).and_then(Value::as_i64);
    (count < at(old, PATH).and_then(Value::as_i64))
        .then(|| FieldError::invalid(PATH, count.unwrap_or(0), "cannot be decremented"))
}

/// Refuses a status in which one of `parts` exceeds the replicas, or more are available than ready.
/// `ready` as upstream names that field in the message.
pub(super) fn validate_bounds(object: &Value, parts: &[&str], ready: &str) -> Vec<FieldError> {
    let at_most = |field: &str, bound: &str, shown: &str| {
        let most = number(&object["status"], bound);
        let detail = format!("cannot be greater than {shown}");
        let count = number(&object["status"], field);
        (count > most).then(|| FieldError::invalid(format!("status.{field}"), count, detail))
    };
    let parts = parts.iter().filter_map(|field| at_most(field, "replicas", "status.replicas"));
    parts.chain(at_most("availableReplicas", "readyReplicas", ready)).collect()
}

pub(super) fn ready_column() -> Column {
    Column::new("Ready", "string", "Ready pods of those there should be.").by(|object, _| {
        let ready = number(object, "status.readyReplicas");
        format!("{ready}/{}", number(object, "spec.replicas")).into()
    })
}

pub(super) fn containers_column() -> Column {
    Column::wide("Containers", "string", "Names of the template's containers.")
        .by(|object, _| container_cell(object, "spec.template.spec", "name"))
}

pub(super) fn images_column() -> Column {
    Column::wide("Images", "string", "Images of the template's containers.")
        .by(|object, _| container_cell(object, "spec.template.spec", "image"))
}

pub(super) fn selector_column() -> Column {
    Column::wide("Selector", "string", "Labels of the pods.")
        .by(|object, _| format_selector(object, "spec.selector").into())
}

/// Validates `spec.template` of a controller whose pods always restart; `kind` as upstream names it
/// in messages.
pub(super) fn validate_template(
    object: &Value,
    selector: Option<&LabelSelector>,
    kind: &str,
) -> Vec<FieldError> {
    let Some(template) = at(object, "spec.template") else {
        return vec![FieldError::required("spec.template", "")];
    };
    let mut errors = Vec::new();
    let labels = map(template, "metadata.labels");
    if let Some(selector) = selector.filter(|selector| !selector.is_everything()) {
        let label = |key: &str| labels?.get(key)?.as_str();
        if !selector.matches(label) {
            errors.push(FieldError::invalid(
                "spec.template.metadata.labels",
                labels.cloned().map_or(Value::Null, Value::Object),
                "`selector` does not match template `labels`",
            ));
        }
    }
    errors.extend(pod_spec::validate_template(template, "spec.template"));
    let spec = at(template, "spec").unwrap_or(&Value::Null);
    let policy = text(spec, "restartPolicy");
    if !matches!(policy, "Always" | "") {
        errors.push(FieldError::not_supported(
            "spec.template.spec.restartPolicy",
            policy,
            &["Always"],
        ));
    }
    if at(spec, "activeDeadlineSeconds").is_some() {
        errors.push(FieldError::forbidden(
            "spec.template.spec.activeDeadlineSeconds",
            format!("activeDeadlineSeconds in {kind} is not Supported"),
        ));
    }
    errors
}

/// Validates the LabelSelector at `spec.selector`, which must exist and not be empty. Also returns
/// the selector if it can be parsed: as upstream, a missing one selects nothing, so that the
/// template is reported as not matching. `kind` as upstream names it in messages.
pub(super) fn validate_selector(
    object: &Value,
    kind: &str,
) -> (Option<LabelSelector>, Vec<FieldError>) {
    let Some(selector) = at(object, "spec.selector") else {
        let nothing = LabelSelector::from_object(None).ok();
        return (nothing, vec![FieldError::required("spec.selector", "")]);
    };
    let mut errors = objects::selector::validate_label_selector(selector, "spec.selector");
    let is_empty = map(selector, "matchLabels").is_none_or(serde_json::Map::is_empty)
        && items(selector, "matchExpressions").is_empty();
    if is_empty {
        errors.push(FieldError::invalid(
            "spec.selector",
            selector.clone(),
            format!("empty selector is invalid for {kind}"),
        ));
    }
    let parsed = LabelSelector::from_object(Some(selector)).ok();
    if parsed.is_none() {
        let detail = if kind == "statefulset" { "" } else { "invalid label selector" };
        errors.push(FieldError::invalid("spec.selector", selector.clone(), detail));
    }
    (parsed, errors)
}

/// Warnings about a new object: its name, which becomes the prefix of its pods' names, and its
/// template.
pub(super) fn warnings(object: &Value) -> Vec<String> {
    let mut warnings = name_warning(object);
    warnings.extend(template_warnings(object));
    warnings
}

/// Warning about a name that no host can have.
pub(super) fn name_warning(object: &Value) -> Vec<String> {
    let faults = names::dns1123_label(text(object, "metadata.name"));
    if faults.is_empty() {
        return Vec::new();
    }
    vec![format!(
        "metadata.name: this is used in Pod names and hostnames, which can result in surprising \
         behavior; a DNS label is recommended: [{}]",
        faults.join(" ")
    )]
}

/// Warnings about a changed object.
pub(super) fn update_warnings(object: &Value, old: &Value) -> Vec<String> {
    if same_at(object, old, "metadata.generation") {
        return Vec::new();
    }
    template_warnings(object)
}

pub(super) fn template_warnings(object: &Value) -> Vec<String> {
    pod_spec::template_warnings(object, "spec.template")
}
