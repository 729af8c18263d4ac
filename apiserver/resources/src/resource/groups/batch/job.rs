//! Job.

use serde_json::{Map, Value, json};

use super::{job_spec, job_status, job_update};
use crate::resource::age::{human_duration, unix_seconds};
use crate::resource::{Column, Resource, Strategy, pod_spec, workload};
use objects::fields::{at, ensure, entry, flag, has, map, number, same_at, set_default, text};
use objects::selector::{LabelSelector, validate_label_selector};
use objects::validation::{FieldError, names};

/// Labels of a Job's pods, with and without the prefix that older clients do not know.
const UID_LABELS: [&str; 2] = ["controller-uid", "batch.kubernetes.io/controller-uid"];
const NAME_LABELS: [&str; 2] = ["job-name", "batch.kubernetes.io/job-name"];

pub fn row() -> Resource {
    Resource::row("Job", "jobs", JobStrategy)
        .in_group("batch")
        .in_all()
        .with_generation()
        .orphaning_dependents()
        .status()
        .selectable(&["status.successful"])
        .columns(vec![
            Column::object_name(),
            Column::new("Status", "string", "State of the job.").by(|job, _| state(job).into()),
            Column::new("Completions", "string", "Succeeded pods of those there should be.")
                .by(|job, _| completions(job).into()),
            Column::new("Duration", "string", "Time from the start to the completion.")
                .by(|job, now| duration(job, now).into()),
            Column::age(),
            workload::containers_column(),
            workload::images_column(),
            workload::selector_column(),
        ])
}

struct JobStrategy;

impl Strategy for JobStrategy {
    fn default(&self, job: &mut Value) {
        ensure(job, "spec");
        if !has(job, "spec.completions") && !has(job, "spec.parallelism") {
            set_default(job, "spec", "completions", 1);
        }
        set_default(job, "spec", "parallelism", 1);
        let per_index = has(job, "spec.backoffLimitPerIndex");
        set_default(job, "spec", "backoffLimit", if per_index { i32::MAX } else { 6 });
        set_default(job, "spec", "completionMode", "NonIndexed");
        set_default(job, "spec", "suspend", false);
        let has_policy = has(job, "spec.podFailurePolicy");
        let replacement = if has_policy { "Failed" } else { "TerminatingOrFailed" };
        set_default(job, "spec", "podReplacementPolicy", replacement);
        set_default(job, "spec", "manualSelector", false);
        pod_spec::default_template(job, "spec.template");
        if map(job, "metadata.labels").is_none_or(Map::is_empty) {
            share_labels(job);
        }
    }

    fn prepare_for_create(&self, job: &mut Value) {
        job["status"] = json!({});
        job_spec::drop_disabled(job, "spec");
        if !flag(job, "spec.manualSelector") {
            // Defaulting has given the job the labels of its template.
            let are_shared =
                map(job, "metadata.labels") == map(job, "spec.template.metadata.labels");
            generate_selector(job);
            if are_shared {
                share_labels(job);
            }
        }
    }

    fn prepare_for_update(&self, job: &mut Value, _old: &Value) {
        job_spec::drop_disabled(job, "spec");
    }

    fn validate(&self, job: &Value) -> Vec<FieldError> {
        let mut errors = validate_generated(job);
        errors.extend(validate_spec(job));
        errors.extend(validate_name(job));
        errors
    }

    fn validate_update(&self, job: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = validate_spec(job);
        errors.extend(job_update::validate(job, old));
        errors.extend(validate_name(job));
        errors
    }

    fn validate_status_update(&self, job: &Value, old: &Value) -> Vec<FieldError> {
        job_status::validate(job, old)
    }

    fn warnings(&self, job: &Value) -> Vec<String> {
        let mut warnings = workload::name_warning(job);
        warnings.extend(job_spec::warnings(job, "spec"));
        warnings
    }

    fn update_warnings(&self, job: &Value, old: &Value) -> Vec<String> {
        if same_at(job, old, "metadata.generation") {
            return Vec::new();
        }
        job_spec::warnings(job, "spec")
    }

    fn orphaning_warning(&self) -> Option<&'static str> {
        Some(
            "child pods are preserved by default when jobs are deleted; set \
             propagationPolicy=Background to remove them or set propagationPolicy=Orphan to \
             suppress this warning",
        )
    }

    fn selected_paths(&self) -> &'static [&'static str] {
        &["status.succeeded"]
    }

    fn selectable_values(&self, job: &Value) -> Option<Vec<String>> {
        Some(vec![number(job, "status.succeeded").to_string()])
    }
}

/// Gives the job the labels of its template. If the job's name cannot be one of them, validation of the
/// template says so, once.
fn share_labels(job: &mut Value) {
    if !flag(job, "spec.manualSelector")
        && !names::label_value(text(job, "metadata.name")).is_empty()
    {
        return;
    }
    let Some(labels) = map(job, "spec.template.metadata.labels").cloned() else { return };
    if let Some(metadata) = ensure(job, "metadata") {
        metadata.insert("labels".to_owned(), labels.into());
    }
}

/// Sets the selector by the job's uid, so that no other job has the same pods.
fn generate_selector(job: &mut Value) {
    let uid = text(job, "metadata.uid").to_owned();
    let name = text(job, "metadata.name").to_owned();
    if let Some(labels) = ensure(job, "spec.template.metadata.labels") {
        for (keys, value) in [(NAME_LABELS, &name), (UID_LABELS, &uid)] {
            for key in keys {
                labels.entry(key).or_insert_with(|| value.as_str().into());
            }
        }
    }
    if let Some(labels) = ensure(job, "spec.selector.matchLabels") {
        labels.entry(UID_LABELS[1]).or_insert_with(|| uid.into());
    }
}

/// Validates that nothing sent by the client contradicts the generated selector.
fn validate_generated(job: &Value) -> Vec<FieldError> {
    const LABELS: &str = "spec.template.metadata.labels";
    if flag(job, "spec.manualSelector") || !has(job, "spec.selector") {
        return Vec::new();
    }
    let (uid, name) = (text(job, "metadata.uid"), text(job, "metadata.name"));
    let expected = |key: &str| match key {
        key if UID_LABELS.contains(&key) => Some(uid),
        key if NAME_LABELS.contains(&key) => Some(name),
        _ => None,
    };
    let mut errors = Vec::new();
    for key in [UID_LABELS[0], NAME_LABELS[0], UID_LABELS[1], NAME_LABELS[1]] {
        let wanted = expected(key).unwrap_or_default();
        if entry(job, LABELS, key) != Some(wanted) {
            let shown = at(job, LABELS).cloned().unwrap_or_default();
            let detail = format!("must be '{wanted}'");
            errors.push(FieldError::invalid(format!("{LABELS}[{key}]"), shown, detail));
        }
    }
    let selector = LabelSelector::from_object(at(job, "spec.selector"));
    if selector.is_ok_and(|selector| !selector.matches(expected)) {
        let shown = at(job, "spec.selector").cloned().unwrap_or_default();
        errors.push(FieldError::invalid("spec.selector", shown, "`selector` not auto-generated"));
    }
    errors
}

fn validate_spec(job: &Value) -> Vec<FieldError> {
    const LABELS: &str = "spec.template.metadata.labels";
    let mut errors = job_spec::validate(job, "spec");
    match at(job, "spec.selector") {
        None => errors.push(FieldError::required("spec.selector", "")),
        Some(selector) => errors.extend(validate_label_selector(selector, "spec.selector")),
    }
    let selector = LabelSelector::from_object(at(job, "spec.selector"));
    if selector.is_ok_and(|selector| !selector.matches(|key| entry(job, LABELS, key))) {
        let shown = at(job, LABELS).cloned().unwrap_or_default();
        let detail = "`selector` does not match template `labels`";
        errors.push(FieldError::invalid(LABELS, shown, detail));
    }
    errors
}

/// The host name of a pod of an indexed job is the job's name and the index.
fn validate_name(job: &Value) -> Option<FieldError> {
    let completions = number(job, "spec.completions");
    if text(job, "spec.completionMode") != "Indexed" || completions < 1 {
        return None;
    }
    let name = text(job, "metadata.name");
    let host = format!("{name}-{}", completions - 1);
    let is_label = names::dns1123_label(&host).is_empty();
    (!is_label).then(|| {
        let detail = format!("will not able to create pod with invalid DNS label: {host}");
        FieldError::invalid("metadata.name", name, detail)
    })
}

fn state(job: &Value) -> &'static str {
    let has = |kind: &str| job_status::has(job, kind);
    if has("Complete") {
        "Complete"
    } else if has("Failed") {
        "Failed"
    } else if !text(job, "metadata.deletionTimestamp").is_empty() {
        "Terminating"
    } else {
        let states = ["Suspended", "FailureTarget", "SuccessCriteriaMet"];
        states.into_iter().find(|state| has(state)).unwrap_or("Running")
    }
}

fn completions(job: &Value) -> String {
    let succeeded = number(job, "status.succeeded");
    match (at(job, "spec.completions"), number(job, "spec.parallelism")) {
        (Some(completions), _) => format!("{succeeded}/{completions}"),
        (None, parallelism) if parallelism > 1 => format!("{succeeded}/1 of {parallelism}"),
        (None, _) => format!("{succeeded}/1"),
    }
}

fn duration(job: &Value, now: i64) -> String {
    let Some(start) = unix_seconds(text(job, "status.startTime")) else { return String::new() };
    let end = unix_seconds(text(job, "status.completionTime")).unwrap_or(now);
    human_duration(end.saturating_sub(start))
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    fn job(extra: Value) -> Value {
        let mut job = json!({"metadata": {"name": "import", "uid": "u"}, "spec": {"template": {
            "spec": {"restartPolicy": "Never", "containers": [{"name": "a", "image": "i:1"}]}}}});
        objects::patch::merge_into(&mut job, &extra);
        JobStrategy.default(&mut job);
        JobStrategy.prepare_for_create(&mut job);
        JobStrategy.default(&mut job);
        job
    }

    #[test]
    fn a_job_selects_its_own_pods() {
        let job = job(json!({}));
        assert_eq!(JobStrategy.validate(&job), []);
        assert_eq!(
            job["spec"]["selector"],
            json!({"matchLabels": {"batch.kubernetes.io/controller-uid": "u"}})
        );
        assert_eq!(job["metadata"]["labels"], job["spec"]["template"]["metadata"]["labels"]);
        assert_eq!(entry(&job, "metadata.labels", "job-name"), Some("import"));
    }

    #[test]
    fn other_selectors_are_manual() {
        let own = json!({"spec": {"selector": {"matchLabels": {"a": "b"}},
            "template": {"metadata": {"labels": {"a": "b"}}}}});
        let errors = aggregate(&JobStrategy.validate(&job(own.clone())));
        assert!(errors.contains("`selector` not auto-generated"), "{errors}");
        let mut manual = own;
        manual["spec"]["manualSelector"] = json!(true);
        let manual = job(manual);
        assert_eq!(JobStrategy.validate(&manual), []);
        assert_eq!(manual["metadata"]["labels"], json!({"a": "b"}));
    }

    #[test]
    fn defaults_depend_on_each_other() {
        let spec = |extra: Value| job(json!({ "spec": extra }))["spec"].clone();
        assert_eq!(spec(json!({}))["completions"], 1);
        assert_eq!(spec(json!({"parallelism": 3}))["completions"], Value::Null);
        let per_index = json!({"backoffLimitPerIndex": 1, "completionMode": "Indexed"});
        assert_eq!(spec(per_index)["backoffLimit"], i32::MAX);
        let policy = json!({"podFailurePolicy": {"rules": []}});
        assert_eq!(spec(policy)["podReplacementPolicy"], "Failed");
    }

    #[test]
    fn cells() {
        let mut job = job(json!({"spec": {"completions": 3}}));
        job["status"] = json!({"succeeded": 3, "startTime": "2026-01-01T00:00:00Z",
            "completionTime": "2026-01-01T00:01:00Z",
            "conditions": [{"type": "Complete", "status": "True"}]});
        assert_eq!(
            Value::from(row().cells(&job, 0)),
            json!([
                "import",
                "Complete",
                "3/3",
                "60s",
                "<unknown>",
                "a",
                "i:1",
                "batch.kubernetes.io/controller-uid=u"
            ])
        );
    }
}
