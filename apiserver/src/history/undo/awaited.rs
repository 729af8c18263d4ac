//! The workloads that have to be ready after a plan: those that it concerns, and that have worked before.
//!
//! Bare pods and ReplicaSets have no record of health, nor has a workload of a backup or of an earlier release. For them the
//! evidence is the wanted state, and else the pods of that time. A namespace's deletion takes the pods first, and leaves a last status in which none is ready.
//!
//! A restore is run because a workload is down, so the present state excuses none. It leaves out only a workload that
//! was not ready in the backup, and has never worked here.

use std::collections::{BTreeMap, BTreeSet};

use apiserver_core::call::Call;
use apiserver_core::journal::{Record, Search, Term, View};
use apiserver_core::registry::{Registry, refused};
use jiff::Timestamp;
use objects::fields::{at, items, text};
use objects::selector::LabelSelector;
use resources::Status;
use serde_json::Value;

use super::form::{has_controller, is_before};
use super::obstacles::is_deletion_by_plan;
use super::wish::{Wanted, Wish};
use super::workloads;
use crate::history::api::{Object, Plan, Step, Task};
use crate::history::health;
use crate::history::readiness::{WORKLOADS, Workload, condition, is_active, is_ready};
use crate::history::rights::{Rights, path_of};
use crate::history::states::States;

/// Deleted pods of one namespace that are read. With more, the plan names the workloads that it does not wait for.
const MAX_DELETED_PODS: usize = 5000;

struct Candidate {
    selector: Option<LabelSelector>,
    desired: i64,
    is_ready: bool,
    /// True if these facts are of its wanted state, and false if they are of its present one.
    is_wanted: bool,
}

/// A pod that existed at the wanted time.
struct Witness {
    labels: Value,
    was_ready: bool,
}

/// The workloads among the wishes.
pub(super) struct Awaited(BTreeMap<Object, Candidate>);

impl Awaited {
    pub fn from_wishes(wishes: &[Wish]) -> Self {
        let mut candidates = BTreeMap::new();
        for Wish { object, wanted, .. } in wishes {
            if let Wanted::Former(state) | Wanted::Saved(state) = wanted
                && let Some(candidate) = Candidate::new(object, state)
            {
                candidates.insert(object.clone(), Candidate { is_wanted: true, ..candidate });
            }
        }
        Self(candidates)
    }

    /// `time` is the wanted one. A restore has none.
    pub async fn add_to(
        mut self,
        plan: &mut Plan,
        call: &Call,
        view: &View<'_>,
        time: Option<Timestamp>,
    ) -> Result<(), Status> {
        let registry = &call.state.registry;
        let nodes = registry.resource("", "nodes");
        if nodes.is_none_or(|nodes| nodes.cache.snapshot(0).objects.is_empty()) {
            return Ok(());
        }
        let mut by_namespace = BTreeMap::<&str, Vec<&Step>>::new();
        for step in plan.steps.iter().filter(|step| !step.object.namespace.is_empty()) {
            by_namespace.entry(&step.object.namespace).or_default().push(step);
        }
        // The workloads that are left in a namespace whose deletion is cancelled have lost their pods.
        for step in plan.steps.iter().filter(|step| is_returning_namespace(step)) {
            by_namespace.entry(&step.object.name).or_default().push(step);
        }
        let mut rights = Rights::of(call);
        let mut excused = Vec::new();
        // The restore of a namespace is not run for the workloads that have come since.
        let is_whole = plan
            .steps
            .iter()
            .any(|step| step.object.resource == "namespaces" && step.task != Task::Skip);
        for (namespace, steps) in by_namespace {
            let mut candidates = consumers(registry, namespace, &steps)?;
            for step in &steps {
                if step.task == Task::Delete && !step.is_restart || step.error.is_some() {
                    candidates.remove(&step.object);
                } else if step.task != Task::Skip {
                    candidates.extend(self.0.remove_entry(&step.object));
                }
            }
            // The pods here tell nothing of a backup's time.
            let pods = match time {
                Some(time) if candidates.values().any(|candidate| !candidate.is_ready) => {
                    witnesses(States { registry, view }, namespace, time).await?
                }
                Some(_) | None => Vec::new(),
            };
            for (object, candidate) in candidates {
                if candidate.desired == 0 || !rights.may("get", &path_of(&object, "get")).await {
                    continue;
                }
                let uses_restored_objects = time.is_none() && !candidate.is_wanted && !is_whole;
                let health = health::find(&call.state.journal, &object).await?;
                if candidate.is_ready
                    || uses_restored_objects
                    || health.is_some_and(|health| health.has_worked())
                    || candidate.had_ready_pods(&pods)
                    || was_ready_until_restart(States { registry, view }, &object, time).await?
                {
                    plan.awaited.push(object);
                } else {
                    excused.push(object.to_string());
                }
            }
        }
        if !excused.is_empty() {
            let names = excused.join(", ");
            let when = if time.is_some() { "before" } else { "in the backup" };
            plan.warnings.push(format!(
                "the command does not wait for what was not ready {when} either: {names}"
            ));
        }
        Ok(())
    }
}

impl Candidate {
    /// `None` unless it is a workload in its own right. That of an operator is one.
    fn new(object: &Object, state: &Value) -> Option<Self> {
        let resource = object.resource.as_str();
        let is_part = matches!(resource, "pods" | "replicasets") && has_controller(state);
        if !WORKLOADS.contains(&(&object.group, resource)) || is_part || !is_active(state) {
            return None;
        }
        let workload = Workload { resource, state };
        Some(Self {
            selector: workload.selector(),
            desired: workload.desired(),
            is_ready: workload.unready(None).is_none(),
            is_wanted: false,
        })
    }

    fn had_ready_pods(&self, pods: &[Witness]) -> bool {
        let Some(selector) = &self.selector else { return false };
        let own = || pods.iter().filter(|pod| selector.matches(|key| pod.labels[key].as_str()));
        own().all(|pod| pod.was_ready) && own().map(|_| 1).sum::<i64>() >= self.desired
    }
}

/// True for a pod that was ready until an undo or a restore restarted it: after `time`, or without its starting since.
async fn was_ready_until_restart(
    states: States<'_>,
    object: &Object,
    time: Option<Timestamp>,
) -> Result<bool, Status> {
    if !object.is("", "pods") {
        return Ok(false);
    }
    let present = states.registry.cached("", "pods", &object.namespace, &object.name)?;
    let is_pending = present.is_some_and(|pod| text(&pod, "status.phase") == "Pending");
    let mut cursor =
        states.view.search(Search::of([Term::object(&object.namespace, &object.name)]));
    let is_stop = |it: &Record| it.begins_deletion() && Object::from(it) == *object;
    let Some(stop) = cursor.find(is_stop).await.map_err(refused)? else { return Ok(false) };
    let is_recent = is_pending || time.is_some_and(|time| time <= stop.at());
    if !is_recent || !is_deletion_by_plan(&stop) {
        return Ok(false);
    }
    Ok(states.before(&stop).await?.is_some_and(|pod| is_ready(&pod)))
}

fn is_returning_namespace(step: &Step) -> bool {
    step.task == Task::Restore && step.object.is("", "namespaces")
}

/// The present workloads whose configuration, claims or pods are among the steps.
fn consumers(
    registry: &Registry,
    namespace: &str,
    steps: &[&Step],
) -> Result<BTreeMap<Object, Candidate>, Status> {
    let mut inputs = BTreeSet::new();
    let mut replaced = Vec::new();
    for Step { object, task, .. } in steps.iter().copied().filter(|it| it.task != Task::Skip) {
        if object.is("", "pods") && *task == Task::Delete {
            let pod = registry.cached("", "pods", namespace, &object.name)?;
            replaced.extend(pod.map(|pod| pod["metadata"]["labels"].clone()));
        } else if object.group.is_empty() {
            inputs.insert((object.resource.as_str(), object.name.as_str()));
        }
    }
    let deletions = steps.iter().filter(|step| step.task == Task::Delete);
    let deleted: BTreeSet<_> = deletions.map(|it| (&*it.object.kind, &*it.object.name)).collect();
    let is_swept = steps.iter().any(|step| is_returning_namespace(step));
    let mut found = BTreeMap::new();
    workloads::for_each(registry, namespace, WORKLOADS, |object, state| {
        let Some(candidate) = Candidate::new(&object, &state) else { return };
        let loses_pod = candidate.selector.as_ref().is_some_and(|selector| {
            replaced.iter().any(|labels| selector.matches(|key| labels[key].as_str()))
        });
        let spec = at(&state, "spec.template.spec").unwrap_or(&state["spec"]);
        // A workload with an owner may go with that, which is no failure.
        let goes = items(&state, "metadata.ownerReferences")
            .iter()
            .any(|owner| deleted.contains(&(text(owner, "kind"), text(owner, "name"))));
        if !goes
            && (is_swept
                || loses_pod
                || refers_to(spec, &inputs)
                || has_claim_among(&state, &inputs))
        {
            found.insert(object, candidate);
        }
    })?;
    Ok(found)
}

/// True if a part of a pod's spec names one of `inputs`, which are resources with names.
fn refers_to(part: &Value, inputs: &BTreeSet<(&str, &str)>) -> bool {
    match part {
        Value::Array(parts) => parts.iter().any(|part| refers_to(part, inputs)),
        Value::Object(fields) => fields.iter().any(|(field, value)| {
            let resource = match field.as_str() {
                "configMap" | "configMapRef" | "configMapKeyRef" => "configmaps",
                "secret" | "secretName" | "secretRef" | "secretKeyRef" | "imagePullSecrets" => {
                    "secrets"
                }
                "claimName" => "persistentvolumeclaims",
                "serviceAccountName" => "serviceaccounts",
                _ => return refers_to(value, inputs),
            };
            let references = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            let mut names = references.iter().map(|it| it.as_str().unwrap_or(text(it, "name")));
            names.any(|name| inputs.contains(&(resource, name))) || refers_to(value, inputs)
        }),
        _ => false,
    }
}

fn has_claim_among(set: &Value, inputs: &BTreeSet<(&str, &str)>) -> bool {
    items(set, "spec.volumeClaimTemplates").iter().any(|template| {
        let stem = format!("{}-{}", text(template, "metadata.name"), text(set, "metadata.name"));
        inputs.iter().any(|(resource, name)| {
            *resource == "persistentvolumeclaims"
                && name.rsplit_once('-').is_some_and(|(own, _)| own == stem)
        })
    })
}

/// The pods that a namespace had at `time`.
async fn witnesses(
    states: States<'_>,
    namespace: &str,
    time: Timestamp,
) -> Result<Vec<Witness>, Status> {
    let second = time.as_second();
    let mut pods = Vec::new();
    let present = states.registry.resource("", "pods").map(|kind| kind.cached_in(namespace));
    for entry in present.unwrap_or_default() {
        pods.extend(entry.object()?.and_then(|pod| witness(&pod, second)));
    }
    let search = Search::of([Term::namespace(namespace)]).since(time.as_microsecond());
    let mut cursor = states.view.search(search);
    let is_of_pod =
        |it: &Record| it.is("", "pods") && it.namespace == namespace && it.begins_deletion();
    for _ in 0..MAX_DELETED_PODS {
        let Some(record) = cursor.find(is_of_pod).await.map_err(refused)? else { break };
        pods.extend(states.before(&record).await?.and_then(|pod| witness(&pod, second)));
    }
    Ok(pods)
}

/// `None` if the pod did not exist before that second, or has ended.
fn witness(pod: &Value, time: i64) -> Option<Witness> {
    let created = text(pod, "metadata.creationTimestamp");
    // An unready pod of the same second may be the accident's own.
    let bound = if is_ready(pod) { time + 1 } else { time };
    let unready_since = text(condition(pod, "Ready"), "lastTransitionTime");
    (is_active(pod) && is_before(created, Some(bound))).then(|| Witness {
        labels: pod["metadata"]["labels"].clone(),
        was_ready: is_ready(pod) || !is_before(unready_since, Some(time + 1)),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_that_has_failed_since_was_ready() {
        let time = |second: u8| format!("1970-01-01T00:00:{second}Z");
        for (created, status, since, expected) in [
            (10, "True", 11, Some(true)),
            (10, "False", 30, Some(true)),
            (10, "False", 10, Some(false)),
            (20, "False", 20, None),
        ] {
            let ready =
                json!({"type": "Ready", "status": status, "lastTransitionTime": time(since)});
            let pod = json!({"metadata": {"creationTimestamp": time(created)}, "status": {"conditions": [ready]}});
            assert_eq!(witness(&pod, 20).map(|it| it.was_ready), expected, "{pod}");
        }
    }

    #[test]
    fn references_count_by_resource_and_name() {
        let inputs = BTreeSet::from([("secrets", "a")]);
        for (spec, expected) in [
            (json!({"containers": [{"envFrom": [{"secretRef": {"name": "a"}}]}]}), true),
            (json!({"volumes": [{"secret": {"secretName": "a"}}]}), true),
            (json!({"imagePullSecrets": [{"name": "a"}]}), true),
            (json!({"volumes": [{"name": "a", "configMap": {"name": "a"}}]}), false),
        ] {
            assert_eq!(refers_to(&spec, &inputs), expected, "{spec}");
        }
    }
}
