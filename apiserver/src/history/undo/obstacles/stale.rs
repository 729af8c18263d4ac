//! The search for pods that have read an object while it was wrong.
//!
//! The journal gives the periods of an object's states, also after the undo has written it. So any later request finds
//! the pods that are left, and none that was created after the repair.

use std::collections::{BTreeMap, HashSet};
use std::ops::RangeInclusive;

use apiserver_core::journal::{Action, Record, Search, Term};
use apiserver_core::registry::refused;
use objects::fields::{flag, same_at, text};
use resources::Status;
use serde_json::Value;

use super::earlier::Earlier;
use super::inputs::{affected_starts, is_configuration, is_input, reads, shapes_creation};
use super::pods::{cached, name_of, pods_in, workload_of};
use crate::history::api::{Object, Task};
use crate::history::readiness::{is_active, is_ready};
use crate::history::states::{States, recorded_part, uid};
use crate::history::undo::plan::{Planned, Work};
use crate::history::undo::revert::revert;

/// The latest states of one object that are read. Earlier states are assumed to equal the oldest of them.
const MAX_STATES: usize = 256;

pub(super) struct StalePod {
    pub name: Object,
    pub uid: String,
    /// `None` if nothing would make it anew without harm.
    pub workload: Option<Object>,
    /// The objects of which it keeps a wrong state.
    pub inputs: Vec<Object>,
}

/// The time in which an object had one state, which is null if it was absent.
struct Period<'a> {
    state: &'a Value,
    revisions: RangeInclusive<i64>,
    seconds: RangeInclusive<i64>,
}

/// The plan's objects of one namespace that pods read, with the work that is left for them.
type Inputs<'a> = BTreeMap<&'a Object, &'a Work>;

pub(super) struct Finder<'a> {
    pub states: States<'a>,
    /// The first revision that is taken back; 0 for a restore.
    pub since: i64,
}

impl Finder<'_> {
    pub async fn stale_pods(
        &self,
        all: &[Planned],
        earlier: &Earlier,
    ) -> Result<Vec<StalePod>, Status> {
        let mut by_namespace = BTreeMap::<&str, Inputs<'_>>::new();
        for object in earlier.tasks.keys().filter(|object| is_input(object)) {
            by_namespace.entry(&object.namespace).or_default().insert(object, &Work::Nothing);
        }
        for Planned { step, work, .. } in all {
            if is_input(&step.object) && step.task != Task::Skip && step.error.is_none() {
                by_namespace.entry(&step.object.namespace).or_default().insert(&step.object, work);
            }
        }
        let mut stale = Vec::new();
        for (namespace, inputs) in &by_namespace {
            let pods = pods_in(self.states.registry, namespace, &is_active)?;
            let mut found = BTreeMap::<usize, Vec<Object>>::new();
            for (input, work) in inputs {
                for at in self.readers_of_wrong_states(input, work, &pods).await? {
                    found.entry(at).or_default().push((*input).clone());
                }
            }
            for (at, wrong) in found {
                let pod = &pods[at];
                if !self.goes_anyway(pod, &wrong, inputs)? {
                    let workload = workload_of(pod);
                    stale.push(StalePod {
                        name: name_of(pod),
                        uid: uid(pod).to_owned(),
                        workload,
                        inputs: wrong,
                    });
                }
            }
        }
        Ok(stale)
    }

    /// The state of an object after its work; null if it is absent.
    fn wanted(&self, object: &Object, work: Option<&Work>) -> Result<Value, Status> {
        let state = match work {
            Some(Work::Create { object, .. }) => Some(object.clone()),
            Some(Work::Revert { before, after, seen }) => {
                revert([Some(&recorded_part(before)), Some(after), Some(seen)], &mut false)
            }
            Some(Work::Delete { .. }) => None,
            Some(Work::Nothing | Work::Wait) | None => cached(self.states.registry, object)?,
        };
        Ok(state.unwrap_or_default())
    }

    /// Returns positions in `pods`.
    async fn readers_of_wrong_states(
        &self,
        input: &Object,
        work: &Work,
        pods: &[Value],
    ) -> Result<HashSet<usize>, Status> {
        let mut found = HashSet::new();
        let readers: Vec<usize> = (0..pods.len()).filter(|at| reads(&pods[*at], input)).collect();
        if readers.is_empty() {
            return Ok(found);
        }
        let wanted = self.wanted(input, Some(work))?;
        let search = Search::of([Term::object(&input.namespace, &input.name)]);
        let mut cursor = self.states.view.search(search.after((self.since - 1).max(0)));
        let is_own = |record: &Record| Object::from(record) == *input;
        let mut state = self.wanted(input, None)?;
        let mut end = (i64::MAX, i64::MAX);
        for count in 1..=MAX_STATES {
            let record = cursor.find(is_own).await.map_err(refused)?;
            let is_restore = self.since == 0;
            let is_untouched = count == 1
                && matches!(work, Work::Nothing)
                && record.as_ref().is_none_or(|it| it.verb != "restore");
            if is_restore && is_untouched || !is_restore && record.is_none() {
                break;
            }
            let record = record.filter(|_| count < MAX_STATES);
            let (revision, second) =
                record.as_ref().map_or((self.since, 0), |it| (it.revision, it.at().as_second()));
            let (last_revision, last_second) = end;
            let period = Period {
                state: &state,
                revisions: revision..=last_revision,
                seconds: second..=last_second,
            };
            for at in &readers {
                if !found.contains(at) && self.has_read(&pods[*at], input, &period, &wanted).await?
                {
                    found.insert(*at);
                }
            }
            let Some(record) = record else { break };
            end = (revision, second);
            if record.action() == Action::Created {
                state = Value::Null;
            } else if let Some(former) = self.states.before(&record).await? {
                state = former;
            }
        }
        Ok(found)
    }

    /// True if the pod has read something in this period that differs from the wanted state.
    async fn has_read(
        &self,
        pod: &Value,
        input: &Object,
        period: &Period<'_>,
        wanted: &Value,
    ) -> Result<bool, Status> {
        if is_configuration(input) {
            let starts = affected_starts(pod, input, period.state, wanted);
            return Ok(starts.iter().any(|start| period.seconds.contains(start))
                && self.creation(pod).await?.is_some_and(|it| it < *period.revisions.end()));
        }
        Ok(shapes_creation(pod, input, period.state, wanted)
            && self.creation(pod).await?.is_some_and(|it| period.revisions.contains(&it)))
    }

    /// The revision that has created a pod. Its time stamp has only seconds.
    async fn creation(&self, pod: &Value) -> Result<Option<i64>, Status> {
        let registry = self.states.registry;
        let Some(kind) = registry.resource("", "pods") else { return Ok(None) };
        let key = kind.key(text(pod, "metadata.namespace"), text(pod, "metadata.name"));
        Ok(registry.storage.get(&key).await?.map(|stored| stored.create_revision))
    }

    /// True if a pod's workload is deleted, or replaces the pod by a rollout of its own.
    fn goes_anyway(
        &self,
        pod: &Value,
        wrong: &[Object],
        inputs: &Inputs<'_>,
    ) -> Result<bool, Status> {
        let Some(name) = workload_of(pod) else { return Ok(false) };
        let workload = self.wanted(&name, inputs.get(&name).copied())?;
        if let Some(name) = workload_of(&workload) {
            let deployment = self.wanted(&name, inputs.get(&name).copied())?;
            let parts = ["spec.template.spec", "spec.template.metadata.annotations"];
            let is_current = parts.iter().all(|path| same_at(&workload, &deployment, path));
            return Ok(!is_current && !flag(&deployment, "spec.paused"));
        }
        // A StatefulSet waits for ever for a pod that is not ready.
        let is_rolled = wrong.contains(&name)
            && text(&workload, "spec.updateStrategy.type") == "RollingUpdate"
            && (name.kind == "DaemonSet" || is_ready(pod));
        Ok(workload.is_null() || is_rolled)
    }
}
