//! Validation of a Job's status.
//!
//! Most rules hold only for what the update changes: the rest may be waiting for the controller to
//! put it right after a change of the spec.

use std::collections::BTreeSet;

use serde_json::Value;

use super::indexes;
use crate::resource::age::unix_seconds;
use crate::resource::workload::validate_counts;
use objects::fields::{at, flag, has as has_field, items, number, same_at, text};
use objects::validation::FieldError;

const CONDITIONS: &str = "status.conditions";

/// True if the condition holds.
pub(super) fn has(job: &Value, kind: &str) -> bool {
    is(job, kind, "True")
}

fn is(job: &Value, kind: &str, status: &str) -> bool {
    items(job, CONDITIONS)
        .iter()
        .any(|condition| text(condition, "type") == kind && text(condition, "status") == status)
}

pub(super) fn validate(job: &Value, old: &Value) -> Vec<FieldError> {
    let counts = ["active", "succeeded", "failed", "ready", "terminating"];
    let mut errors = validate_counts(job, &counts);
    errors.extend(validate_uncounted(job));
    let change = Change { job, old };
    errors.extend(change.validate_outcome());
    errors.extend(change.validate_end());
    errors.extend(change.validate_indexes());
    errors.extend(change.validate_counts());
    errors.extend(change.validate_criteria());
    errors.extend(change.validate_transition());
    errors
}

/// Uids of pods that have ended and are not in the counts yet.
fn validate_uncounted(job: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for list in ["succeeded", "failed"] {
        let path = format!("status.uncountedTerminatedPods.{list}");
        for (index, uid) in items(job, &path).iter().enumerate() {
            let uid = uid.as_str().unwrap_or_default();
            let path = format!("{path}[{index}]");
            if uid.is_empty() {
                errors.push(FieldError::invalid(path, uid, "must not be empty"));
            } else if !seen.insert(uid) {
                errors.push(FieldError::duplicate(path, uid));
            }
        }
    }
    errors
}

/// A status and the one before.
struct Change<'a> {
    job: &'a Value,
    old: &'a Value,
}

impl Change<'_> {
    fn turned(&self, kind: &str) -> bool {
        has(self.job, kind) != has(self.old, kind)
    }

    fn changed(&self, path: &str) -> bool {
        !same_at(self.job, self.old, path)
    }

    fn is_finished(&self) -> bool {
        has(self.job, "Complete") || has(self.job, "Failed")
    }

    fn finished_changed(&self) -> bool {
        self.is_finished() != (has(self.old, "Complete") || has(self.old, "Failed"))
    }

    fn shown(&self, path: &str) -> Value {
        at(self.job, path).cloned().unwrap_or_default()
    }

    /// Conditions, and the time of completion that goes with one of them.
    fn validate_outcome(&self) -> Vec<FieldError> {
        const TIME: &str = "status.completionTime";
        let job = self.job;
        let mut errors = Vec::new();
        let refuse = |detail: &str| FieldError::invalid_whole(CONDITIONS, detail);
        let is_complete = has(job, "Complete");
        let complete_turned = self.turned("Complete");
        if (complete_turned || self.turned("Failed")) && is_complete && has(job, "Failed") {
            errors.push(refuse("cannot set Complete=True and Failed=true conditions"));
        }
        let target_turned = complete_turned || self.turned("FailureTarget");
        if target_turned && is_complete && has(job, "FailureTarget") {
            errors.push(refuse("cannot set Complete=True and FailureTarget=true conditions"));
        }
        if complete_turned || self.changed(TIME) {
            match (has_field(job, TIME), is_complete) {
                (true, false) => errors.push(FieldError::invalid(
                    TIME,
                    self.shown(TIME),
                    "cannot set completionTime when there is no Complete=True condition",
                )),
                (false, true) => {
                    let detail = "completionTime is required for Complete jobs";
                    errors.push(FieldError::required(TIME, detail));
                }
                _ => {}
            }
        }
        let seconds = |path| unix_seconds(text(job, path));
        if (self.changed("status.startTime") || self.changed(TIME))
            && let (Some(start), Some(end)) = (seconds("status.startTime"), seconds(TIME))
            && end < start
        {
            let detail = "must be equal to or after `startTime`";
            errors.push(FieldError::invalid(TIME, self.shown(TIME), detail));
        }
        if (self.turned("Failed") || self.changed("status.failedIndexes"))
            && has(job, "Failed")
            && !has(job, "FailureTarget")
        {
            errors.push(refuse(
                "cannot set Failed=True condition without the FailureTarget=true condition",
            ));
        }
        if (complete_turned || self.turned("SuccessCriteriaMet"))
            && is_complete
            && !has(job, "SuccessCriteriaMet")
        {
            errors.push(refuse(
                "cannot set Complete=True condition without the SuccessCriteriaMet=true condition",
            ));
        }
        errors
    }

    /// A finished job has started and has no pods.
    fn validate_end(&self) -> Vec<FieldError> {
        const START: &str = "status.startTime";
        const UNCOUNTED: &str = "status.uncountedTerminatedPods";
        if !self.is_finished() {
            return Vec::new();
        }
        let job = self.job;
        let has_turned = self.finished_changed();
        let mut errors = Vec::new();
        let active = number(job, "status.active");
        if (has_turned || self.changed("status.active")) && active > 0 {
            let detail = "active>0 is invalid for finished job";
            errors.push(FieldError::invalid("status.active", active, detail));
        }
        // A job of no pods that is suspended from the beginning never starts.
        let never_starts =
            flag(job, "spec.suspend") && at(job, "spec.completions") == Some(&Value::from(0));
        if (has_turned || self.changed(START)) && !never_starts && !has_field(job, START) {
            errors.push(FieldError::required(START, "startTime is required for finished job"));
        }
        let uncounted = ["succeeded", "failed"]
            .into_iter()
            .any(|list| !items(job, &format!("{UNCOUNTED}.{list}")).is_empty());
        if (has_turned || self.changed(UNCOUNTED)) && uncounted {
            let detail = "must be empty for finished job";
            errors.push(FieldError::invalid(UNCOUNTED, self.shown(UNCOUNTED), detail));
        }
        errors
    }

    fn validate_indexes(&self) -> Vec<FieldError> {
        const COMPLETED: &str = "status.completedIndexes";
        const FAILED: &str = "status.failedIndexes";
        let job = self.job;
        let mut errors = Vec::new();
        let refuse =
            |path: &str, detail: String| FieldError::invalid(path, text(self.job, path), detail);
        let (completed_changed, failed_changed) = (self.changed(COMPLETED), self.changed(FAILED));
        let completions = at(job, "spec.completions").and_then(Value::as_i64);
        let parse = |path| indexes::parse(text(job, path), completions.unwrap_or_default());
        let (completed, failed) = (parse(COMPLETED), parse(FAILED));
        let has_limit = has_field(job, "spec.backoffLimitPerIndex");
        if completions.is_some() {
            if let (true, Err(fault)) = (completed_changed, &completed) {
                errors.push(refuse(COMPLETED, format!("error parsing completedIndexes: {fault}")));
            }
            if let (true, Err(fault)) = (failed_changed && has_limit, &failed) {
                errors.push(refuse(FAILED, format!("error parsing failedIndexes: {fault}")));
            }
        }
        let is_indexed = text(job, "spec.completionMode") == "Indexed";
        if completed_changed && !is_indexed && !text(job, COMPLETED).is_empty() {
            let detail = "cannot set non-empty completedIndexes when non-indexed completion mode";
            errors.push(refuse(COMPLETED, detail.to_owned()));
        }
        if failed_changed && !has_limit && has_field(job, FAILED) {
            let detail = "cannot set non-null failedIndexes when backoffLimitPerIndex is null";
            errors.push(refuse(FAILED, detail.to_owned()));
        }
        if (completed_changed || failed_changed)
            && completions.is_some()
            && let (Ok(completed), Ok(failed)) = (completed, failed)
            && let Some(index) = indexes::overlap(&completed, &failed)
        {
            let detail = format!("failedIndexes and completedIndexes overlap at index: {index}");
            errors.push(refuse(FAILED, detail));
        }
        errors
    }

    fn validate_counts(&self) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let count = |field: &str| number(self.job, &format!("status.{field}"));
        let (terminating, ready) = (count("terminating"), count("ready"));
        let may_be_wrong = self.finished_changed() || self.changed("status.terminating");
        if may_be_wrong && terminating > 0 && self.is_finished() {
            let detail = "terminating>0 is invalid for finished job";
            errors.push(FieldError::invalid("status.terminating", terminating, detail));
        }
        let may_be_wrong = self.changed("status.ready") || self.changed("status.active");
        if may_be_wrong && has_field(self.job, "status.ready") && ready > count("active") {
            let detail = "cannot set more ready pods than active";
            errors.push(FieldError::invalid("status.ready", ready, detail));
        }
        errors
    }

    fn validate_criteria(&self) -> Vec<FieldError> {
        let job = self.job;
        let has_met = has(job, "SuccessCriteriaMet");
        let faults = [
            (
                has_met && has(job, "Failed"),
                "cannot set SuccessCriteriaMet=True and Failed=true conditions",
            ),
            (
                has_met && has(job, "FailureTarget"),
                "cannot set SuccessCriteriaMet=True and FailureTarget=true conditions",
            ),
            (
                has_field(job, "spec.successPolicy") && !has_met && has(job, "Complete"),
                "cannot set Complete=True for Job with SuccessPolicy unless SuccessCriteriaMet=True",
            ),
        ];
        refusals(faults)
    }

    /// Final states stay, and counts only grow.
    fn validate_transition(&self) -> Vec<FieldError> {
        const TIME: &str = "status.completionTime";
        const START: &str = "status.startTime";
        let (job, old) = (self.job, self.old);
        let mut errors = Vec::new();
        for kind in ["Failed", "Complete", "FailureTarget"] {
            if has(old, kind) && !has(job, kind) {
                let detail = format!("cannot disable the terminal {kind}=True condition");
                errors.push(FieldError::invalid_whole(CONDITIONS, detail));
            }
        }
        // An indexed job that is scaled down forgets the indexes above.
        let can_shrink = text(job, "spec.completionMode") == "Indexed"
            && same_field(job, "spec.completions", "spec.parallelism");
        for (field, may_fall) in [("failed", false), ("succeeded", can_shrink)] {
            let path = format!("status.{field}");
            let count = number(job, &path);
            if !may_fall && count < number(old, &path) {
                let detail = format!("cannot decrease the {field} counter");
                errors.push(FieldError::invalid(path, count, detail));
            }
        }
        if has_field(job, TIME) && has_field(old, TIME) && self.changed(TIME) {
            errors.push(FieldError::invalid(TIME, self.shown(TIME), "field is immutable"));
        }
        let resumes = has(old, "Suspended") && is(job, "Suspended", "False");
        let may_restart = resumes || flag(job, "spec.suspend");
        if has_field(old, START) && self.changed(START) && !may_restart {
            let detail = "field is immutable for unsuspended job once set";
            errors.push(FieldError::invalid(START, self.shown(START), detail));
        }
        let (had_met, has_met) = (has(old, "SuccessCriteriaMet"), has(job, "SuccessCriteriaMet"));
        errors.extend(refusals([
            (had_met && !has_met, "cannot disable the SuccessCriteriaMet=True condition"),
            (
                has(old, "Complete") && !had_met && has_met,
                "cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions",
            ),
        ]));
        errors
    }
}

fn same_field(job: &Value, a: &str, b: &str) -> bool {
    at(job, a) == at(job, b)
}

/// Errors about the conditions for those faults that there are.
fn refusals<const N: usize>(faults: [(bool, &str); N]) -> Vec<FieldError> {
    faults
        .into_iter()
        .filter(|(is_fault, _)| *is_fault)
        .map(|(_, detail)| FieldError::invalid_whole(CONDITIONS, detail))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn job(conditions: &[&str], extra: Value) -> Value {
        let conditions: Vec<Value> =
            conditions.iter().map(|kind| json!({"type": kind, "status": "True"})).collect();
        let mut status = json!({"startTime": "2026-01-01T00:00:00Z", "conditions": conditions});
        objects::patch::merge_into(&mut status, &extra);
        json!({"spec": {"completions": 3}, "status": status})
    }

    fn done() -> Value {
        let end = json!({"completionTime": "2026-01-01T00:01:00Z", "succeeded": 1});
        job(&["SuccessCriteriaMet", "Complete"], end)
    }

    #[test]
    fn jobs_end_once() {
        let running = job(&[], json!({"active": 1}));
        assert_eq!(validate(&done(), &running), []);
        assert_eq!(
            aggregate(&validate(&job(&["Complete"], json!({})), &running)),
            "[status.completionTime: Required value: completionTime is required for Complete jobs, \
             status.conditions: Invalid value: cannot set Complete=True condition without the \
             SuccessCriteriaMet=true condition]"
        );
        let mut again = done();
        again["status"]["conditions"] = json!([]);
        assert_eq!(
            aggregate(&validate(&again, &done())),
            "[status.completionTime: Invalid value: \"2026-01-01T00:01:00Z\": cannot set \
             completionTime when there is no Complete=True condition, status.conditions: Invalid \
             value: cannot disable the terminal Complete=True condition, status.conditions: Invalid \
             value: cannot disable the SuccessCriteriaMet=True condition]"
        );
    }

    #[test]
    fn counts_grow() {
        let mut fewer = done();
        fewer["status"]["succeeded"] = json!(0);
        assert_eq!(
            aggregate(&validate(&fewer, &done())),
            "status.succeeded: Invalid value: 0: cannot decrease the succeeded counter"
        );
        let ready = job(&[], json!({"active": 1, "ready": 2}));
        assert_eq!(
            aggregate(&validate(&ready, &job(&[], json!({})))),
            "status.ready: Invalid value: 2: cannot set more ready pods than active"
        );
    }

    #[test]
    fn indexes_do_not_overlap() {
        let mut new = job(&[], json!({"completedIndexes": "0-1", "failedIndexes": "1"}));
        new["spec"]["completionMode"] = json!("Indexed");
        new["spec"]["backoffLimitPerIndex"] = json!(1);
        assert_eq!(
            aggregate(&validate(&new, &job(&[], json!({})))),
            "status.failedIndexes: Invalid value: \"1\": failedIndexes and completedIndexes overlap \
             at index: 1"
        );
    }
}
