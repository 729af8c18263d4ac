//! Validation of pod updates: only images, an earlier deadline and more tolerations are allowed.
//! Anything else is refused with the fields that differ.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use serde_json::{Map, Value};

use super::super::pod_spec::{APP_ARMOR, MIRROR};
use super::gated;
use objects::fields::{at, items, map, same, text};
use objects::validation::FieldError;

const DEADLINE: &str = "spec.activeDeadlineSeconds";

const MAY_CHANGE: &str = "pod updates may not change fields other than \
    `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,\
    `spec.tolerations` (only additions to existing tolerations),\
    `spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)";

/// Validates a change of a pod that is valid as a whole. As upstream, stops at some errors.
pub(super) fn validate(pod: &Value, old: &Value) -> Vec<FieldError> {
    let mut errors = validate_annotations(pod, old);
    for list in ["containers", "initContainers"] {
        let path = format!("spec.{list}");
        if items(pod, &path).len() != items(old, &path).len() {
            let detail = "pod updates may not add or remove containers";
            errors.push(FieldError::forbidden(path, detail));
            return errors;
        }
    }
    let deadline = |pod| at(pod, DEADLINE).and_then(Value::as_i64);
    match (deadline(old), deadline(pod)) {
        (_, Some(now)) if !(0..=i64::from(i32::MAX)).contains(&now) => {
            let detail = "must be between 0 and 2147483647, inclusive";
            errors.push(FieldError::invalid(DEADLINE, now, detail));
            return errors;
        }
        (Some(before), Some(now)) if now > before => {
            let detail = "must be less than or equal to previous value";
            errors.push(FieldError::invalid(DEADLINE, now, detail));
            return errors;
        }
        (Some(_), None) => {
            let detail = "must not update from a positive integer to nil value";
            errors.push(FieldError::invalid(DEADLINE, Value::Null, detail));
        }
        _ => {}
    }
    errors.extend(validate_tolerations(pod, old));
    errors.extend(validate_gates(pod, old));
    let is_gated = !items(old, "spec.schedulingGates").is_empty();
    if is_gated {
        errors.extend(gated::validate(pod, old));
    }
    let changed = changed_fields(pod, old, is_gated);
    if !changed.is_empty() {
        let differences = changed.join("\n");
        errors.push(FieldError::forbidden("spec", format!("{MAY_CHANGE}\n{differences}")));
    }
    errors
}

/// Some annotations belong to the pod as it was created.
pub(super) fn validate_annotations(pod: &Value, old: &Value) -> Vec<FieldError> {
    let none = Map::new();
    let of = |pod| map(pod, "metadata.annotations").unwrap_or(&none);
    let (now, before) = (of(pod), of(old));
    let fixed = |key: &str| match key {
        MIRROR => Some("mirror pod annotation"),
        key if key.starts_with(APP_ARMOR) => Some("AppArmor annotations"),
        _ => None,
    };
    let refuse = |key: &String, verb: &str| {
        let detail = format!("may not {verb} {}", fixed(key)?);
        Some(FieldError::forbidden(format!("metadata.annotations[{key}]"), detail))
    };
    let changed = before.iter().filter(|(key, value)| now.get(*key) != Some(value));
    let added = now.keys().filter(|key| !before.contains_key(*key));
    changed
        .filter_map(|(key, _)| refuse(key, "remove or update"))
        .chain(added.filter_map(|key| refuse(key, "add")))
        .collect()
}

/// Tolerations can only be added; of existing ones only `tolerationSeconds` may change.
fn validate_tolerations(pod: &Value, old: &Value) -> Option<FieldError> {
    let alike = |a: &Value, b: &Value| {
        ["key", "operator", "value", "effect"].iter().all(|field| text(a, field) == text(b, field))
    };
    let kept = items(old, "spec.tolerations")
        .iter()
        .all(|before| items(pod, "spec.tolerations").iter().any(|now| alike(before, now)));
    (!kept).then(|| {
        FieldError::forbidden(
            "spec.tolerations",
            "existing toleration can not be modified except its tolerationSeconds",
        )
    })
}

/// Scheduling gates can only be removed.
fn validate_gates(pod: &Value, old: &Value) -> Vec<FieldError> {
    let before = items(old, "spec.schedulingGates");
    let is_known = |name: &str| before.iter().any(|gate| text(gate, "name") == name);
    let gates = items(pod, "spec.schedulingGates").iter().map(|gate| text(gate, "name"));
    gates
        .enumerate()
        .filter(|(_, name)| !is_known(name))
        .map(|(index, name)| {
            let detail =
                format!("only deletion is allowed, but found new scheduling gate '{name}'");
            FieldError::forbidden(format!("spec.schedulingGates[{index}].name"), detail)
        })
        .collect()
}

/// The fields that differ and may not, each with the old and the new value.
fn changed_fields(pod: &Value, old: &Value, is_gated: bool) -> Vec<String> {
    let spec = |pod| {
        let spec = map(pod, "spec").cloned().unwrap_or_default();
        if is_gated { gated::without_node_choice(&spec) } else { spec }
    };
    let (new, before) = (spec(pod), spec(old));
    let fields: BTreeSet<&String> = new.keys().chain(before.keys()).collect_set();
    fields
        .into_iter()
        .filter_map(|field| {
            let null = Value::Null;
            let (a, b) = (before.get(field).unwrap_or(&null), new.get(field).unwrap_or(&null));
            let allowed = match field.as_str() {
                "activeDeadlineSeconds" | "tolerations" | "schedulingGates" => true,
                "containers" | "initContainers" => same_but_images(a, b),
                "terminationGracePeriodSeconds" => {
                    same(a, b) || (a.as_i64().is_some_and(|before| before < 0) && *b == 1)
                }
                _ => same(a, b),
            };
            (!allowed).then(|| format!("  spec.{field}: {a} -> {b}"))
        })
        .collect()
}

fn same_but_images(a: &Value, b: &Value) -> bool {
    let without_images = |list: &Value| {
        let mut list = list.clone();
        for container in list.as_array_mut().into_iter().flatten() {
            if let Some(container) = container.as_object_mut() {
                container.remove("image");
            }
        }
        list
    };
    same(&without_images(a), &without_images(b))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn pod() -> Value {
        json!({"spec": {
            "containers": [{"name": "a", "image": "i:1"}], "nodeName": "n",
            "tolerations": [{"key": "a", "operator": "Exists"}]}})
    }

    fn check(change: impl Fn(&mut Value)) -> String {
        let mut new = pod();
        change(&mut new["spec"]);
        aggregate(&validate(&new, &pod()))
    }

    #[test]
    fn allowed_changes() {
        assert_eq!(check(|_| {}), "[]");
        assert_eq!(check(|spec| spec["containers"][0]["image"] = json!("i:2")), "[]");
        assert_eq!(check(|spec| spec["activeDeadlineSeconds"] = json!(5)), "[]");
        assert_eq!(
            check(|spec| {
                spec["tolerations"] = json!([{"key": "b", "operator": "Exists"},
                    {"key": "a", "operator": "Exists", "tolerationSeconds": 5}]);
            }),
            "[]"
        );
        assert_eq!(check(|spec| spec["volumes"] = json!([])), "[]");
    }

    #[test]
    fn a_gated_pod_can_be_narrowed() {
        let mut old = pod();
        old["spec"]["schedulingGates"] = json!([{"name": "g"}]);
        let mut new = old.clone();
        new["spec"]["nodeSelector"] = json!({"a": "b"});
        new["spec"]["affinity"] = json!({"nodeAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [{}]}}});
        assert_eq!(aggregate(&validate(&new, &old)), "[]");
        assert!(!validate(&new, &pod()).is_empty());
    }

    #[test]
    fn refused_changes() {
        assert_eq!(
            check(|spec| spec["containers"] = json!([])),
            "spec.containers: Forbidden: pod updates may not add or remove containers"
        );
        assert_eq!(
            check(|spec| spec["tolerations"] = json!([])),
            "spec.tolerations: Forbidden: existing toleration can not be modified except its \
             tolerationSeconds"
        );
        assert_eq!(
            check(|spec| spec["nodeName"] = json!("m")),
            format!("spec: Forbidden: {MAY_CHANGE}\n  spec.nodeName: \"n\" -> \"m\"")
        );
        assert!(
            check(|spec| spec["containers"][0]["command"] = json!(["x"])).starts_with(
                "spec: Forbidden: pod updates may not change fields other than `spec."
            )
        );
        assert_eq!(
            check(|spec| spec["schedulingGates"] = json!([{"name": "g"}])),
            "spec.schedulingGates[0].name: Forbidden: only deletion is allowed, but found new \
             scheduling gate 'g'"
        );
        assert_eq!(
            aggregate(&validate(
                &pod(),
                &json!({"metadata": {"annotations": {MIRROR: "x"}},
                "spec": pod()["spec"]})
            )),
            "metadata.annotations[kubernetes.io/config.mirror]: Forbidden: may not remove or update \
             mirror pod annotation"
        );
        let mut old = pod();
        old["spec"]["activeDeadlineSeconds"] = json!(5);
        let mut new = old.clone();
        new["spec"]["activeDeadlineSeconds"] = json!(6);
        assert_eq!(
            aggregate(&validate(&new, &old)),
            "spec.activeDeadlineSeconds: Invalid value: 6: must be less than or equal to previous \
             value"
        );
    }
}
