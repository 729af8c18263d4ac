//! Row and strategy of Deployments.

use serde_json::{Value, json};

use super::labels::{NONE, format_selector};
use super::{Column, Resource, Strategy, pod_spec, workload};
use objects::fields::{at, at_mut, ensure, has, number, restore, same_at, set_default, text};
use objects::validation::{FieldError, values};

pub fn row() -> Resource {
    Resource::row("Deployment", "deployments", DeploymentStrategy)
        .with_generation()
        .in_group("apps")
        .short_names(&["deploy"])
        .in_all()
        .status()
        .status_keeps(&["labels"])
        .scale()
        .columns(vec![
            Column::object_name(),
            workload::ready_column(),
            Column::new("Up-to-date", "string", "Pods of the current template.")
                .by(|deployment, _| number(deployment, "status.updatedReplicas").into()),
            Column::new("Available", "string", "Pods that have been ready for long enough.")
                .by(|deployment, _| number(deployment, "status.availableReplicas").into()),
            Column::age(),
            workload::containers_column(),
            workload::images_column(),
            workload::selector_column().by(selector_cell),
        ])
}

/// Unlike for ReplicaSets, upstream prints an empty cell for an empty selector.
fn selector_cell(deployment: &Value, _now: i64) -> Value {
    let selector = format_selector(deployment, "spec.selector");
    if selector == NONE { "".into() } else { selector.into() }
}

struct DeploymentStrategy;

impl Strategy for DeploymentStrategy {
    fn default(&self, deployment: &mut Value) {
        ensure(deployment, "spec.template.spec");
        set_default(deployment, "spec", "replicas", 1);
        set_default(deployment, "spec", "strategy", json!({}));
        set_default(deployment, "spec.strategy", "type", "RollingUpdate");
        if text(deployment, "spec.strategy.type") == "RollingUpdate" {
            set_default(deployment, "spec.strategy", "rollingUpdate", json!({}));
            set_default(deployment, "spec.strategy.rollingUpdate", "maxUnavailable", "25%");
            set_default(deployment, "spec.strategy.rollingUpdate", "maxSurge", "25%");
        }
        set_default(deployment, "spec", "revisionHistoryLimit", 10);
        set_default(deployment, "spec", "progressDeadlineSeconds", 600);
        pod_spec::default_template(deployment, "spec.template");
    }

    fn prepare_for_create(&self, deployment: &mut Value) {
        deployment["status"] = json!({});
    }

    /// As upstream, annotations count too, since they become those of the ReplicaSets.
    fn prepare_for_update(&self, deployment: &mut Value, old: &Value) {
        let is_annotated = !same_at(deployment, old, "metadata.annotations");
        if is_annotated
            && same_at(deployment, old, "spec")
            && let Some(metadata) = ensure(deployment, "metadata")
        {
            let next = number(old, "metadata.generation") + 1;
            metadata.insert("generation".to_owned(), next.into());
        }
    }

    /// Labels cannot change through `/status`.
    fn prepare_for_status_update(&self, deployment: &mut Value, old: &Value) {
        if let Some(metadata) = at_mut(deployment, "metadata") {
            restore(metadata, &old["metadata"], "labels");
        }
    }

    fn validate(&self, deployment: &Value) -> Vec<FieldError> {
        let mut errors = Vec::from_iter(values::not_negative(deployment, "spec.replicas", ""));
        let (selector, faults) = workload::validate_selector(deployment, "deployment");
        errors.extend(faults);
        // As upstream, the template is checked with the selector, not without.
        if selector.is_some() {
            let kind = "ReplicaSet";
            errors.extend(workload::validate_template(deployment, selector.as_ref(), kind));
        }
        errors.extend(validate_strategy(deployment));
        errors.extend(values::not_negative(deployment, "spec.minReadySeconds", ""));
        errors.extend(values::not_negative(deployment, "spec.revisionHistoryLimit", ""));
        errors.extend(validate_deadline(deployment));
        errors
    }

    fn validate_update(&self, deployment: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(deployment);
        errors.extend(values::unchanged(deployment, old, "spec.selector"));
        errors
    }

    fn warnings(&self, object: &Value) -> Vec<String> {
        workload::warnings(object)
    }

    fn update_warnings(&self, object: &Value, old: &Value) -> Vec<String> {
        workload::update_warnings(object, old)
    }

    fn validate_status_update(&self, deployment: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = validate_status(deployment);
        errors.extend(workload::validate_collisions(deployment, old));
        errors
    }
}

const STRATEGY: &str = "spec.strategy";

fn validate_strategy(deployment: &Value) -> Vec<FieldError> {
    let rolling = at(deployment, "spec.strategy.rollingUpdate");
    match (text(deployment, "spec.strategy.type"), rolling) {
        ("Recreate", None) => Vec::new(),
        ("Recreate", Some(_)) => vec![FieldError::forbidden(
            format!("{STRATEGY}.rollingUpdate"),
            "may not be specified when strategy `type` is 'Recreate'",
        )],
        ("RollingUpdate", None) => vec![FieldError::required(
            format!("{STRATEGY}.rollingUpdate"),
            "this should be defaulted and never be nil",
        )],
        ("RollingUpdate", Some(rolling)) => validate_rolling(rolling),
        _ => vec![FieldError::not_supported(
            STRATEGY,
            at(deployment, STRATEGY).cloned().unwrap_or_default(),
            &["Recreate", "RollingUpdate"],
        )],
    }
}

fn validate_rolling(rolling: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for field in ["maxUnavailable", "maxSurge"] {
        let path = format!("{STRATEGY}.rollingUpdate.{field}");
        let value = at(rolling, field).cloned().unwrap_or_else(|| 0.into());
        errors.extend(validate_share(&value, field == "maxUnavailable", &path));
    }
    let nothing = |field| {
        at(rolling, field)
            .is_none_or(|value| matches!(share(value), Ok(Share::Count(0) | Share::Percent(0))))
    };
    if nothing("maxUnavailable") && nothing("maxSurge") {
        errors.push(FieldError::invalid(
            format!("{STRATEGY}.rollingUpdate.maxUnavailable"),
            at(rolling, "maxUnavailable").cloned().unwrap_or_else(|| 0.into()),
            "may not be 0 when `maxSurge` is 0",
        ));
    }
    errors
}

/// Validates a count or a percentage; `of_all` if it cannot be above 100 %.
pub(super) fn validate_share(value: &Value, of_all: bool, path: &str) -> Option<FieldError> {
    match share(value) {
        Err(detail) => Some(FieldError::invalid(path, value.clone(), detail)),
        Ok(Share::Percent(percent)) if percent > 100 && of_all => {
            Some(FieldError::invalid(path, value.clone(), "must not be greater than 100%"))
        }
        Ok(_) => None,
    }
}

pub(super) enum Share {
    Count(i64),
    Percent(i64),
}

/// A count or a percentage.
pub(super) fn share(value: &Value) -> Result<Share, &'static str> {
    if let Some(count) = value.as_i64() {
        return if count < 0 {
            Err("must be greater than or equal to 0")
        } else {
            Ok(Share::Count(count))
        };
    }
    value
        .as_str()
        .and_then(|text| text.strip_suffix('%'))
        .filter(|digits| !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit()))
        .and_then(|digits| digits.parse().ok())
        .map(Share::Percent)
        .ok_or(
            "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or \
             '93%', regex used for validation is '[0-9]+%')",
        )
}

fn validate_deadline(deployment: &Value) -> Vec<FieldError> {
    const PATH: &str = "spec.progressDeadlineSeconds";
    let mut errors = Vec::new();
    if !has(deployment, PATH) {
        return errors;
    }
    errors.extend(values::not_negative(deployment, PATH, ""));
    let deadline = number(deployment, PATH);
    if deadline <= number(deployment, "spec.minReadySeconds") {
        errors.push(FieldError::invalid(PATH, deadline, "must be greater than minReadySeconds"));
    }
    errors
}

fn validate_status(deployment: &Value) -> Vec<FieldError> {
    let counts = [
        "observedGeneration",
        "replicas",
        "updatedReplicas",
        "readyReplicas",
        "availableReplicas",
        "unavailableReplicas",
        "terminatingReplicas",
        "collisionCount",
    ];
    let mut errors = workload::validate_counts(deployment, &counts);
    let parts = ["updatedReplicas", "readyReplicas", "availableReplicas"];
    errors.extend(workload::validate_bounds(deployment, &parts, "readyReplicas"));
    errors
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    fn deployment() -> Value {
        let mut deployment = json!({
            "metadata": {"name": "web"},
            "spec": {
                "selector": {"matchLabels": {"app": "web"}},
                "template": {"metadata": {"labels": {"app": "web"}},
                    "spec": {"containers": [{"name": "a", "image": "i:1"}]}}}});
        DeploymentStrategy.default(&mut deployment);
        deployment
    }

    #[test]
    fn defaults() {
        let deployment = deployment();
        assert_eq!(deployment["spec"]["replicas"], 1);
        assert_eq!(
            deployment["spec"]["strategy"],
            json!({"type": "RollingUpdate",
                   "rollingUpdate": {"maxUnavailable": "25%", "maxSurge": "25%"}})
        );
        assert_eq!(deployment["spec"]["revisionHistoryLimit"], 10);
        assert_eq!(deployment["spec"]["progressDeadlineSeconds"], 600);
        let mut again = deployment.clone();
        DeploymentStrategy.default(&mut again);
        assert_eq!(again, deployment);
        assert_eq!(DeploymentStrategy.validate(&deployment), []);
    }

    #[test]
    fn cells() {
        let mut deployment = deployment();
        deployment["spec"]["replicas"] = json!(3);
        deployment["status"] =
            json!({"readyReplicas": 1, "updatedReplicas": 2, "availableReplicas": 1});
        assert_eq!(
            Value::from(row().cells(&deployment, 0)),
            json!(["web", "1/3", 2, 1, "<unknown>", "a", "i:1", "app=web"])
        );
    }

    #[test]
    fn refuses_in_upstreams_words() {
        let check = |change: fn(&mut Value)| {
            let mut deployment = deployment();
            change(&mut deployment["spec"]);
            aggregate(&DeploymentStrategy.validate(&deployment))
        };
        type Change = fn(&mut Value);
        let cases: [(Change, &str); 8] = [
            (
                |spec| spec["selector"] = Value::Null,
                "[spec.selector: Required value, spec.template.metadata.labels: Invalid value: \
                 {\"app\":\"web\"}: `selector` does not match template `labels`]",
            ),
            (
                |spec| spec["selector"] = json!({"matchLabels": {"app": "db"}}),
                "spec.template.metadata.labels: Invalid value: {\"app\":\"web\"}: `selector` does \
                 not match template `labels`",
            ),
            (
                |spec| spec["strategy"]["type"] = json!("Recreate"),
                "spec.strategy.rollingUpdate: Forbidden: may not be specified when strategy `type` \
                 is 'Recreate'",
            ),
            (
                |spec| {
                    spec["strategy"]["rollingUpdate"] =
                        json!({"maxUnavailable": 0, "maxSurge": "0%"})
                },
                "spec.strategy.rollingUpdate.maxUnavailable: Invalid value: 0: may not be 0 when \
                 `maxSurge` is 0",
            ),
            (
                |spec| spec["strategy"]["rollingUpdate"]["maxSurge"] = json!("x"),
                "spec.strategy.rollingUpdate.maxSurge: Invalid value: \"x\": a valid percent \
                 string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex \
                 used for validation is '[0-9]+%')",
            ),
            (
                |spec| spec["progressDeadlineSeconds"] = json!(0),
                "spec.progressDeadlineSeconds: Invalid value: 0: must be greater than \
                 minReadySeconds",
            ),
            (
                |spec| spec["template"]["spec"]["restartPolicy"] = json!("Never"),
                "spec.template.spec.restartPolicy: Unsupported value: \"Never\": supported values: \
                 \"Always\"",
            ),
            (
                |spec| spec["replicas"] = json!(-2),
                "spec.replicas: Invalid value: -2: must be greater than or equal to 0",
            ),
        ];
        for (change, wanted) in cases {
            assert_eq!(check(change), wanted);
        }
    }

    #[test]
    fn the_selector_stays() {
        let old = deployment();
        let mut new = old.clone();
        new["spec"]["selector"] = json!({"matchLabels": {"app": "web", "tier": "x"}});
        new["spec"]["template"]["metadata"]["labels"]["tier"] = json!("x");
        assert_eq!(
            aggregate(&DeploymentStrategy.validate_update(&new, &old)),
            "spec.selector: Invalid value: {\"matchLabels\":{\"app\":\"web\",\"tier\":\"x\"}}: \
             field is immutable"
        );
    }
}
