//! StatefulSet.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::resource::deployment::{Share, share, validate_share};
use crate::resource::groups::core::validate_claim_spec;
use crate::resource::{Column, Resource, Strategy, checks, pod_spec, workload};
use objects::fields::{at, at_mut, ensure, has, items, items_mut, number, set_default, text};
use objects::validation::{FieldError, names, values};

const STRATEGY: &str = "spec.updateStrategy";
const POLICIES: [&str; 2] = ["Retain", "Delete"];

pub fn row() -> Resource {
    Resource::row("StatefulSet", "statefulsets", StatefulSetStrategy)
        .in_group("apps")
        .named_by(names::dns1123_label)
        .with_generation()
        .short_names(&["sts"])
        .in_all()
        .status()
        .scale()
        .columns(vec![
            Column::object_name(),
            workload::ready_column(),
            Column::age(),
            workload::containers_column(),
            workload::images_column(),
        ])
}

struct StatefulSetStrategy;

impl Strategy for StatefulSetStrategy {
    fn default(&self, set: &mut Value) {
        ensure(set, "spec.template.spec");
        // As upstream, one who names the type gets no `rollingUpdate`.
        if !has(set, "spec.updateStrategy.type") {
            ensure(set, "spec.updateStrategy.rollingUpdate");
            set_default(set, STRATEGY, "type", "RollingUpdate");
        }
        if text(set, "spec.updateStrategy.type") == "RollingUpdate" {
            set_default(set, "spec.updateStrategy.rollingUpdate", "partition", 0);
            set_default(set, "spec.updateStrategy.rollingUpdate", "maxUnavailable", 1);
        }
        for claim in items_mut(set, "spec.volumeClaimTemplates") {
            if let Value::Object(claim) = claim {
                claim.insert("kind".to_owned(), "PersistentVolumeClaim".into());
                claim.insert("apiVersion".to_owned(), "v1".into());
            }
        }
        pod_spec::default_template(set, "spec.template");
    }

    fn prepare_for_create(&self, set: &mut Value) {
        set["status"] = json!({"replicas": 0, "availableReplicas": 0});
    }

    fn validate(&self, set: &Value) -> Vec<FieldError> {
        let mut errors = Vec::new();
        for (index, claim) in items(set, "spec.volumeClaimTemplates").iter().enumerate() {
            let spec = at(claim, "spec").unwrap_or(&Value::Null);
            let path = format!("spec.volumeClaimTemplates[{index}].spec");
            errors.extend(validate_claim_spec(spec, &path));
        }
        errors.extend(validate_spec(set));
        errors
    }

    /// Claims are not checked again: they cannot change.
    fn validate_update(&self, set: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = validate_spec(set);
        for field in ["selector", "volumeClaimTemplates", "serviceName", "podManagementPolicy"] {
            errors.extend(values::unchanged(set, old, &format!("spec.{field}")));
        }
        errors
    }

    fn warnings(&self, set: &Value) -> Vec<String> {
        let mut warnings = workload::template_warnings(set);
        warnings.extend(spec_warnings(set, ""));
        warnings
    }

    fn update_warnings(&self, set: &Value, old: &Value) -> Vec<String> {
        let mut warnings = workload::update_warnings(set, old);
        warnings.extend(spec_warnings(set, ".Spec"));
        warnings
    }

    fn validate_status_update(&self, set: &Value, old: &Value) -> Vec<FieldError> {
        let parts = ["readyReplicas", "currentReplicas", "updatedReplicas", "availableReplicas"];
        let counts =
            [&["replicas"][..], &parts, &["observedGeneration", "collisionCount"]].concat();
        let mut errors = workload::validate_counts(set, &counts);
        errors.extend(workload::validate_bounds(set, &parts, "status.readyReplicas"));
        errors.extend(workload::validate_collisions(set, old));
        errors
    }
}

/// `claim_suffix` ends upstream's path of a claim's spec, which differs between a create and an update.
fn spec_warnings(set: &Value, claim_suffix: &str) -> Vec<String> {
    let mut warnings = Vec::new();
    for (claim, path) in values::each(set, "spec.volumeClaimTemplates", "") {
        warnings.extend(pod_spec::claim_warnings(&claim["spec"], &format!("{path}{claim_suffix}")));
    }
    if number(set, "spec.revisionHistoryLimit") < 0 {
        let warning = "spec.revisionHistoryLimit: a negative value retains all historical revisions; a \
                       value >= 0 is recommended";
        warnings.push(warning.to_owned());
    }
    warnings
}

fn validate_spec(set: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let policy = text(set, "spec.podManagementPolicy");
    if !matches!(policy, "OrderedReady" | "Parallel") {
        let detail = "must be 'OrderedReady' or 'Parallel'";
        errors.push(FieldError::invalid("spec.podManagementPolicy", policy, detail));
    }
    errors.extend(validate_strategy(set));
    for field in ["whenDeleted", "whenScaled"] {
        let path = format!("spec.persistentVolumeClaimRetentionPolicy.{field}");
        errors.extend(values::one_of(set, &path, "", &POLICIES));
    }
    for field in ["replicas", "minReadySeconds", "ordinals.start"] {
        errors.extend(values::not_negative(set, &format!("spec.{field}"), ""));
    }
    errors.extend(checks::form_if_set(set, "spec.serviceName", "", names::dns1123_label));
    let (selector, faults) = workload::validate_selector(set, "statefulset");
    errors.extend(faults);
    if selector.is_some() {
        let whole = as_in_pods(set);
        errors.extend(workload::validate_template(&whole, selector.as_ref(), "StatefulSet"));
    }
    errors
}

fn validate_strategy(set: &Value) -> Vec<FieldError> {
    const ROLLING: &str = "spec.updateStrategy.rollingUpdate";
    let strategy = at(set, STRATEGY).unwrap_or(&Value::Null);
    match text(strategy, "type") {
        "" => vec![FieldError::required(STRATEGY, "")],
        "OnDelete" => match at(set, ROLLING) {
            None => Vec::new(),
            Some(rolling) => vec![FieldError::invalid(
                ROLLING,
                rolling.clone(),
                "only allowed for updateStrategy 'RollingUpdate'",
            )],
        },
        "RollingUpdate" => {
            let mut errors = Vec::new();
            errors.extend(values::not_negative(set, &format!("{ROLLING}.partition"), ""));
            if let Some(most) = at(set, &format!("{ROLLING}.maxUnavailable")) {
                let path = format!("{ROLLING}.maxUnavailable");
                errors.extend(validate_share(most, true, &path));
                if matches!(share(most), Ok(Share::Count(0) | Share::Percent(0))) {
                    errors.push(FieldError::invalid(path, most.clone(), "cannot be 0"));
                }
            }
            errors
        }
        _ => vec![FieldError::invalid(
            STRATEGY,
            strategy.clone(),
            "must be 'RollingUpdate' or 'OnDelete'",
        )],
    }
}

/// The set with the template as its pods will have it: without the names that the controller overwrites, and with a
/// volume for each claim, which replaces one of its name.
fn as_in_pods(set: &Value) -> Value {
    let claims = items(set, "spec.volumeClaimTemplates");
    let mut whole = set.clone();
    if let Some(Value::Object(spec)) = at_mut(&mut whole, "spec.template.spec") {
        spec.retain(|field, _| field != "hostname" && field != "subdomain");
    }
    if claims.is_empty() || !has(set, "spec.template.spec") {
        return whole;
    }
    let (names, mut seen) =
        (claims.iter().map(|claim| text(claim, "metadata.name")), BTreeSet::new());
    let names: Vec<&str> = names.filter(|name| seen.insert(*name)).collect();
    let claimed = names
        .iter()
        .map(|name| json!({"name": name, "persistentVolumeClaim": {"claimName": name}}));
    let others = items(set, "spec.template.spec.volumes");
    let others = others.iter().filter(|volume| !names.contains(&text(volume, "name"))).cloned();
    let volumes: Vec<Value> = claimed.chain(others).collect();
    if let Some(spec) = ensure(&mut whole, "spec.template.spec") {
        spec.insert("volumes".to_owned(), volumes.into());
    }
    whole
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set() -> Value {
        let mut set = json!({"metadata": {"name": "db"}, "spec": {"serviceName": "db",
            "podManagementPolicy": "OrderedReady", "updateStrategy": {"type": "RollingUpdate"},
            "selector": {"matchLabels": {"a": "b"}},
            "template": {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [
                {"name": "a", "image": "i", "volumeMounts": [{"name": "data", "mountPath": "/d"}]}]}},
            "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": {
                "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}]}});
        StatefulSetStrategy.default(&mut set);
        set
    }

    fn fields(errors: Vec<FieldError>) -> Vec<String> {
        errors.into_iter().map(|error| error.field).collect()
    }

    #[test]
    fn containers_mount_what_is_claimed() {
        assert_eq!(StatefulSetStrategy.validate(&set()), []);
        let mut other = set();
        other["spec"]["volumeClaimTemplates"][0]["metadata"]["name"] = json!("x");
        assert_eq!(
            fields(StatefulSetStrategy.validate(&other)),
            ["spec.template.spec.containers[0].volumeMounts[0].name"]
        );
    }

    #[test]
    fn claims_and_service_stay() {
        let mut new = set();
        new["spec"]["replicas"] = json!(5);
        assert_eq!(StatefulSetStrategy.validate_update(&new, &set()), []);
        new["spec"]["serviceName"] = json!("x");
        new["spec"]["volumeClaimTemplates"] = json!([]);
        new["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = json!([]);
        assert_eq!(
            fields(StatefulSetStrategy.validate_update(&new, &set())),
            ["spec.volumeClaimTemplates", "spec.serviceName"]
        );
    }

    #[test]
    fn pods_are_replaced_by_known_rules() {
        let with = |strategy: Value| {
            let mut set = set();
            set["spec"]["updateStrategy"] = strategy;
            fields(StatefulSetStrategy.validate(&set))
        };
        assert_eq!(with(json!({"type": "Recreate"})), [STRATEGY]);
        assert_eq!(with(json!({"type": "OnDelete", "rollingUpdate": {"partition": 1}})).len(), 1);
        let none = json!({"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 0}});
        assert_eq!(with(none).len(), 1);
    }
}
