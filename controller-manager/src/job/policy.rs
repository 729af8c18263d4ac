//! `podFailurePolicy` and `successPolicy`. The first matching rule decides.

use client::ObjectKey;
use client::light::Pod;
use serde_json::Value;

use super::Job;
use super::indexes::Indexes;
use super::pod::statuses;
use crate::kit::json::{items, text};

#[derive(Debug, PartialEq)]
pub enum Action {
    Count,
    Ignore,
    FailIndex,
    FailJob { message: String },
}

/// The consequence of a Pod's failure.
pub fn action(job: &Job, pod: &Pod) -> Action {
    for (position, rule) in items(&job.spec.pod_failure_policy["rules"]).iter().enumerate() {
        let cause = exit_code(&rule["onExitCodes"], pod)
            .or_else(|| condition(&rule["onPodConditions"], pod));
        let Some(cause) = cause else { continue };
        return match text(&rule["action"]) {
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

fn exit_code(rule: &Value, pod: &Pod) -> Option<String> {
    let wants_listed = rule["operator"].as_str()? == "In";
    statuses(pod).find_map(|status| {
        let (name, code) = (&*status.name, status.state.terminated.as_ref()?.exit_code);
        let matches = code != 0
            && rule["containerName"].as_str().is_none_or(|wanted| wanted == name)
            && items(&rule["values"]).contains(&code.into()) == wants_listed;
        let pod = ObjectKey::of(pod);
        matches.then(|| format!("Container {name} for pod {pod} failed with exit code {code}"))
    })
}

fn condition(patterns: &Value, pod: &Pod) -> Option<String> {
    let found = pod.status.conditions.iter().find(|condition| {
        items(patterns).iter().any(|pattern| {
            pattern["type"] == condition.type_ && pattern["status"] == condition.status
        })
    })?;
    Some(format!("Pod {} has condition {}", ObjectKey::of(pod), found.type_))
}

/// Position of the first success rule that is met.
pub fn success_rule(job: &Job, succeeded: &Indexes) -> Option<usize> {
    let completions = job.spec.completions?;
    items(&job.spec.success_policy["rules"]).iter().position(|rule| {
        let (met, all) = match rule["succeededIndexes"].as_str() {
            Some(wanted) => {
                let wanted = Indexes::parse(wanted, completions);
                (
                    wanted.count() + succeeded.count() - wanted.union(succeeded).count(),
                    wanted.count(),
                )
            }
            None => (succeeded.count(), completions),
        };
        met > 0
            && (met == all
                || rule["succeededCount"].as_u64().is_some_and(|count| met as u64 >= count))
    })
}
