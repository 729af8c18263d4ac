//! `podFailurePolicy` and `successPolicy`. The first matching rule decides.

use client::ObjectKey;
use client::light::Pod;
use objects::view::view;
use serde::Deserialize;

use super::Job;
use super::indexes::Indexes;
use super::pod::statuses;

#[view("batch.v1.PodFailurePolicy")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct FailurePolicy {
    rules: Vec<FailureRule>,
}

#[view("batch.v1.PodFailurePolicyRule")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct FailureRule {
    action: _,
    on_exit_codes: Option<ExitCodes>,
    on_pod_conditions: Vec<Pattern>,
}

#[view("batch.v1.PodFailurePolicyOnExitCodesRequirement")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ExitCodes {
    container_name: _,
    operator: _,
    values: _,
}

#[view("batch.v1.PodFailurePolicyOnPodConditionsPattern")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Pattern {
    type_: _,
    status: _,
}

#[view("batch.v1.SuccessPolicy")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct SuccessPolicy {
    rules: Vec<SuccessRule>,
}

#[view("batch.v1.SuccessPolicyRule")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct SuccessRule {
    succeeded_count: Option<usize>,
    succeeded_indexes: _,
}

#[derive(Debug, PartialEq)]
pub enum Action {
    Count,
    Ignore,
    FailIndex,
    FailJob { message: String },
}

/// The consequence of a Pod's failure.
pub fn action(job: &Job, pod: &Pod) -> Action {
    for (position, rule) in job.spec.pod_failure_policy.rules.iter().enumerate() {
        let cause = rule
            .on_exit_codes
            .as_ref()
            .and_then(|codes| exit_code(codes, pod))
            .or_else(|| condition(&rule.on_pod_conditions, pod));
        let Some(cause) = cause else { continue };
        return match rule.action.as_str() {
            "Ignore" => Action::Ignore,
            "FailIndex" => Action::FailIndex,
            "FailJob" => Action::FailJob {
                message: format!("{cause} matching FailJob rule at index {position}"),
            },
            _ => Action::Count,
        };
    }
    Action::Count
}

fn exit_code(rule: &ExitCodes, pod: &Pod) -> Option<String> {
    let wants_listed = rule.operator == "In";
    statuses(pod).find_map(|status| {
        let (name, code) = (&*status.name, status.state.terminated.as_ref()?.exit_code);
        let matches = code != 0
            && rule.container_name.as_ref().is_none_or(|wanted| wanted == name)
            && rule.values.contains(&code) == wants_listed;
        let pod = ObjectKey::of(pod);
        matches.then(|| format!("Container {name} for pod {pod} failed with exit code {code}"))
    })
}

fn condition(patterns: &[Pattern], pod: &Pod) -> Option<String> {
    let found = pod.status.conditions.iter().find(|condition| {
        patterns
            .iter()
            .any(|pattern| pattern.type_ == condition.type_ && pattern.status == condition.status)
    })?;
    Some(format!("Pod {} has condition {}", ObjectKey::of(pod), found.type_))
}

/// Position of the first success rule that is met.
pub fn success_rule(job: &Job, succeeded: &Indexes) -> Option<usize> {
    let completions = job.spec.completions?;
    job.spec.success_policy.rules.iter().position(|rule| {
        let (met, all) = match &rule.succeeded_indexes {
            Some(wanted) => {
                let wanted = Indexes::parse(wanted, completions);
                (
                    wanted.count() + succeeded.count() - wanted.union(succeeded).count(),
                    wanted.count(),
                )
            }
            None => (succeeded.count(), completions),
        };
        met > 0 && (met == all || rule.succeeded_count.is_some_and(|count| met >= count))
    })
}
