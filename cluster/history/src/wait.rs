//! The wait after an undo or a restore: until its workloads and claims are ready, or a controller has repeated the change.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use apiserver::history::api::{Object, Plan, Step, Task, Undo};
use apiserver::history::readiness::{Unready, Workload};
use local::kubernetes::{elements, text};
use local::output::{self, printable};
use serde_json::Value;

use crate::connection::{Connection, Error, encode, path};
use crate::text::count;

const PAUSE: Duration = Duration::from_millis(500);
/// Least time between two lines of progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);
/// Time between two looks for a repeated change, and the least time for which one is expected.
const REPEAT_INTERVAL: Duration = Duration::from_secs(5);
/// Time after which a cluster counts as one without controllers or a scheduler. It outlasts their election.
const UNATTENDED_TIMEOUT: Duration = Duration::from_secs(30);
/// Time before a restore looks for hindrances, and between two looks. A node that has just returned reports sooner.
const HINDRANCE_INTERVAL: Duration = Duration::from_secs(5);
/// Pods that one such look examines, with a few requests for each.
const MAX_EXAMINED_PODS: usize = 20;
/// Time after which restored workloads have to be ready again. A container without a probe is ready until it fails.
const CONFIRMATION_DELAY: Duration = Duration::from_secs(2);
/// Workloads that are read at once.
const WORKERS: usize = 8;
/// Unready workloads whose events are read, which happens after the time is up.
const MAX_EXPLAINED: usize = 10;
const CLAIMS: &str = "persistentvolumeclaims";

type Pending<'a> = Vec<(&'a Object, Unready)>;

/// Gets a line of progress after each round. An error ends the wait.
pub type Observer<'a> = &'a mut dyn FnMut(String) -> anyhow::Result<()>;

/// A cause outside of a pod that keeps it from running.
pub struct Hindrance {
    /// The cause, and the next step.
    pub advice: String,
    /// True if the cluster does not get past it by itself.
    pub is_lasting: bool,
}

/// Takes the namespace and the name of a pod that a workload waits for.
pub type FindHindrances<'a> = &'a dyn Fn(&str, &str) -> anyhow::Result<Vec<Hindrance>>;

/// The end of a wait. A tally reads `2 workloads`, and the faults have a line for each.
pub enum Readiness {
    NothingAwaited,
    Ready {
        tally: String,
    },
    Unattended {
        faults: String,
    },
    Late {
        tally: String,
        faults: String,
    },
    /// The workloads have a [`Hindrance`], or they have become ready and the diagnosis still has a problem.
    Broken {
        faults: String,
    },
}

impl Readiness {
    /// Prints the end of a command's wait, and fails if it was late.
    pub(crate) fn report(self) -> anyhow::Result<()> {
        match self {
            Self::NothingAwaited => {}
            Self::Ready { tally } => eprintln!("{tally} ready"),
            Self::Unattended { faults } => eprintln!(
                "warning: this cluster seems to run no controller or scheduler for\n{faults}"
            ),
            Self::Late { tally, faults } => bail!(
                "the objects are written, but {tally} did not become ready in time; --timeout waits longer, and --no-wait not at all\n{faults}"
            ),
            Self::Broken { faults } => {
                bail!("the objects are written, but not all works again\n{faults}")
            }
        }
        Ok(())
    }

    /// Prints the end of a restore's wait, and fails unless all is ready.
    pub(crate) fn report_restore(self) -> anyhow::Result<()> {
        let failure = match self {
            Self::NothingAwaited | Self::Ready { .. } => return self.report(),
            Self::Unattended { faults } => {
                format!(
                    "no controller or scheduler acts on it; `coracle status` tells why\n{faults}"
                )
            }
            Self::Late { tally, faults } => {
                format!(
                    "{tally} did not become ready in time; `coracle status` tells why\n{faults}"
                )
            }
            Self::Broken { faults } => format!("not all workloads can start\n{faults}"),
        };
        bail!(
            "the restore is written, but {failure}\nto wait again afterwards, repeat the command without --force"
        )
    }
}

/// `replan` asks for the same plan again.
///
/// Only a restore has `find_hindrances`. No diagnosis follows its wait, so that looks at ready workloads twice.
pub(crate) fn until_ready(
    connection: &Connection,
    plan: &Plan,
    replan: &dyn Fn() -> anyhow::Result<Plan>,
    timeout: Duration,
    find_hindrances: Option<FindHindrances<'_>>,
    observe: Observer<'_>,
) -> anyhow::Result<Readiness> {
    let begun = Instant::now();
    let is_contested = contested_steps(plan).into_values().flatten().any(is_written);
    let needs_confirmation = find_hindrances.is_some() && !plan.awaited.is_empty();
    let mut is_confirming = false;
    let mut pending = unread(&plan.awaited);
    let mut replanned = begun;
    let mut examined = begun;
    loop {
        pending =
            still_pending(pending, &|it| look(connection, it), &|| begun.elapsed() >= timeout);
        let elapsed = begun.elapsed();
        if !pending.is_empty() {
            is_confirming = false;
        } else if needs_confirmation && !is_confirming && elapsed + 2 * CONFIRMATION_DELAY < timeout
        {
            is_confirming = true;
            pending = unread(&plan.awaited);
            std::thread::sleep(CONFIRMATION_DELAY);
            continue;
        }
        if let Some(find) = find_hindrances
            && (elapsed >= timeout || examined.elapsed() >= HINDRANCE_INTERVAL)
        {
            let found = hindrances(find, &pending);
            if found.iter().any(|hindrance| hindrance.is_lasting || elapsed >= timeout) {
                let faults = format!("{}\n{}", faults(connection, &pending), advice(&found));
                return Ok(Readiness::Broken { faults });
            }
            examined = Instant::now();
        }
        let is_unattended =
            elapsed >= UNATTENDED_TIMEOUT && pending.iter().all(|(_, it)| it.is_unattended);
        let is_ready = pending.is_empty() && (!is_contested || elapsed >= REPEAT_INTERVAL);
        let is_over = is_ready || is_unattended || elapsed >= timeout;
        if is_contested && (is_over || replanned.elapsed() >= REPEAT_INTERVAL) {
            check_repeats(plan, replan)?;
            replanned = Instant::now();
        }
        match pending.first() {
            None if is_over && plan.awaited.is_empty() => return Ok(Readiness::NothingAwaited),
            None if is_over => return Ok(Readiness::Ready { tally: tally(&plan.awaited) }),
            None => observe("watching whether a controller repeats the change".to_owned())?,
            Some(_) if is_unattended => {
                return Ok(Readiness::Unattended { faults: faults(connection, &pending) });
            }
            Some(_) if is_over => {
                return Ok(Readiness::Late {
                    tally: tally(pending.iter().map(|(object, _)| *object)),
                    faults: faults(connection, &pending),
                });
            }
            Some((object, Unready { reason, .. })) => {
                let all = tally(&plan.awaited);
                observe(format!("waiting for {} of {all}; {object}: {reason}", pending.len()))?;
            }
        }
        std::thread::sleep(PAUSE);
    }
}

fn unread(awaited: &[Object]) -> Pending<'_> {
    let reason =
        || Unready { reason: "there was no time to look at it".to_owned(), ..Unready::default() };
    awaited.iter().map(|object| (object, reason())).collect()
}

/// Ends at the first error, which the workloads' own reasons show too.
fn hindrances(find: FindHindrances<'_>, pending: &[(&Object, Unready)]) -> Vec<Hindrance> {
    let pods = pending.iter().flat_map(|(workload, unready)| {
        unready.pods.iter().map(move |pod| (workload.namespace.as_str(), pod.as_str()))
    });
    let found =
        pods.take(MAX_EXAMINED_PODS).map_while(|(namespace, pod)| find(namespace, pod).ok());
    found.flatten().collect()
}

/// A line for each cause, which several pods may share.
fn advice(hindrances: &[Hindrance]) -> String {
    let lines: BTreeSet<String> =
        hindrances.iter().map(|hindrance| printable(&hindrance.advice)).collect();
    lines.into_iter().collect::<Vec<_>>().join("\n")
}

fn tally<'a>(awaited: impl IntoIterator<Item = &'a Object>) -> String {
    let (claims, workloads): (Vec<&Object>, Vec<&Object>) =
        awaited.into_iter().partition(|it| it.is("", CLAIMS));
    match (workloads.len(), claims.len()) {
        (workloads, 0) => count(workloads, "workload"),
        (0, claims) => count(claims, "claim"),
        (workloads, claims) => {
            format!("{} and {}", count(claims, "claim"), count(workloads, "workload"))
        }
    }
}

/// One round of looks. Once it `is_late`, the remaining workloads keep their last reasons.
fn still_pending<'a>(
    pending: Pending<'a>,
    look: &(dyn Fn(&Object) -> Option<Unready> + Sync),
    is_late: &dyn Fn() -> bool,
) -> Pending<'a> {
    let mut unready = Vec::new();
    let mut rest = pending.into_iter();
    while !rest.as_slice().is_empty() {
        std::thread::scope(|scope| {
            let next = rest.by_ref().take(WORKERS);
            let threads: Vec<_> =
                next.map(|(it, last)| (it, last, scope.spawn(move || look(it)))).collect();
            for (object, last, thread) in threads {
                unready.extend(thread.join().unwrap_or(Some(last)).map(|it| (object, it)));
            }
        });
        if is_late() {
            break;
        }
    }
    unready.extend(rest);
    unready
}

/// The observer of a command, which prints the lines that differ.
pub(crate) fn printer() -> impl FnMut(String) -> anyhow::Result<()> {
    let mut printed = String::new();
    let mut since = Instant::now();
    move |line: String| {
        if line != printed && since.elapsed() >= PROGRESS_INTERVAL {
            eprintln!("{}", printable(&line));
            printed = line;
            since = Instant::now();
        }
        Ok(())
    }
}

/// `None` if the workload is ready.
fn look(connection: &Connection, object: &Object) -> Option<Unready> {
    read(connection, object).unwrap_or_else(|error| {
        Some(Unready { reason: output::error_text(&error), ..Unready::default() })
    })
}

fn read(connection: &Connection, object: &Object) -> Result<Option<Unready>, Error> {
    if object.is("", CLAIMS) {
        let question = Undo { awaited_claim: Some(object.name.clone()), ..Undo::default() };
        let answer: Plan = connection.post(&path(&object.namespace, "undos", &[]), &question)?;
        return Ok(answer.waits_for.map(|reason| Unready { reason, ..Unready::default() }));
    }
    let [group, namespace, resource, name] =
        [&object.group, &object.namespace, &object.resource, &object.name].map(|it| encode(it));
    let root = if group.is_empty() { "/api".to_owned() } else { format!("/apis/{group}") };
    let state: Value =
        connection.get(&format!("{root}/v1/namespaces/{namespace}/{resource}/{name}"))?;
    let workload = Workload { resource: &resource, state: &state };
    let Some(selector) = workload.selector() else { return Ok(workload.unready(None)) };
    let selector = encode(&selector.to_string());
    match connection
        .get::<Value>(&format!("/api/v1/namespaces/{namespace}/pods?labelSelector={selector}"))
    {
        Ok(pods) => Ok(workload.unready(Some(elements(&pods["items"])))),
        Err(error) if error.code() == Some(403) => Ok(workload.unready(None)),
        Err(error) => Err(error),
    }
}

/// A line for each workload. A volume that cannot be mounted, or a probe that fails, shows only in events.
fn faults(connection: &Connection, pending: &[(&Object, Unready)]) -> String {
    let lines = pending.iter().enumerate().map(|(at, (object, Unready { reason, uid, .. }))| {
        let selector = encode(&format!("type=Warning,involvedObject.uid={uid}"));
        let path = format!(
            "/api/v1/namespaces/{}/events?fieldSelector={selector}",
            encode(&object.namespace)
        );
        let events = if uid.is_empty() || at >= MAX_EXPLAINED {
            Value::Null
        } else {
            connection.get(&path).unwrap_or_default()
        };
        let latest =
            elements(&events["items"]).iter().max_by_key(|&event| text(event, "/lastTimestamp"));
        match latest
            .map(|event| text(event, "/message"))
            .filter(|message| !reason.contains(*message))
        {
            Some(message) => printable(&format!("{object}: {reason} ({message})")),
            None => printable(&format!("{object}: {reason}")),
        }
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn contested_steps(plan: &Plan) -> BTreeMap<&Object, Vec<&Step>> {
    let mut by_object: BTreeMap<_, _> = plan.contested.iter().map(|it| (it, Vec::new())).collect();
    for step in &plan.steps {
        if let Some(steps) = by_object.get_mut(&step.object) {
            steps.push(step);
        }
    }
    by_object
}

fn is_written(step: &Step) -> bool {
    step.writes() && step.error.is_none()
}

fn check_repeats(plan: &Plan, replan: &dyn Fn() -> anyhow::Result<Plan>) -> anyhow::Result<()> {
    let again = replan().context(
        "the objects are written, but it is unknown whether a controller has repeated the change",
    )?;
    let objects: Vec<String> = repeated(plan, &again).map(ToString::to_string).collect();
    ensure!(
        objects.is_empty(),
        "a controller has repeated the change of {}; pause it as the plan's warning says, and run the command again",
        printable(&objects.join(", "))
    );
    Ok(())
}

/// The objects that are as they were before `plan`. A field with yet another value, such as a time, is no repeat.
fn repeated<'a>(plan: &'a Plan, again: &'a Plan) -> impl Iterator<Item = &'a Object> {
    let differing = contested_steps(again);
    let is_repeat = move |step: &&Step| {
        let Some(later) = differing.get(&step.object) else { return false };
        let mut fields = later.iter().flat_map(|later| &later.fields).peekable();
        match step.task {
            Task::Revert => fields.any(|field| step.fields.contains(field)),
            Task::Restore => fields.peek().is_none(),
            Task::Delete | Task::Keep | Task::Skip => true,
        }
    };
    let written = contested_steps(plan).into_values().flatten().filter(|step| is_written(step));
    written.filter(is_repeat).map(|step| &step.object)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_late_round_ends_and_counts_no_unread_workload_as_ready() {
        let object = Object::default();
        for (is_late, left) in [(false, 0), (true, 100 - WORKERS)] {
            let pending = (0..100).map(|_| (&object, Unready::default())).collect();
            assert_eq!(still_pending(pending, &|_| None, &|| is_late).len(), left);
        }
    }

    #[test]
    fn only_the_same_value_is_a_repeat() {
        let plan = |from: u8| -> Plan {
            let step = json!({"task": "revert", "name": "a", "fields": [{"path": "x", "from": from, "to": 0}]});
            serde_json::from_value(json!({"steps": [step], "contested": [{"name": "a"}]}))
                .expect("a plan")
        };
        assert_eq!(repeated(&plan(1), &plan(1)).count(), 1);
        assert_eq!(repeated(&plan(1), &plan(2)).count(), 0);
        assert_eq!(repeated(&plan(1), &Plan::default()).count(), 0);
    }
}
