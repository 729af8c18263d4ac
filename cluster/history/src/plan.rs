//! The course of an undo or a restore: the plan, the question, the writes and their outcome.

use std::collections::{BTreeMap, HashSet};
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use apiserver::history::api::{Object, Options, Plan, Restore, Step, Task};
use local::output::{self, printable};
use serde_json::Value;

use crate::connection::{Connection, Error, path};
use crate::outcome::Concerned;
use crate::plan_text::{lines, way_past_successors};
use crate::text::{Colours, count};
use crate::wait::{self, FindHindrances, Readiness};

const PAUSE: Duration = Duration::from_millis(200);
/// Time beyond `--timeout` for the last answers.
const READ_GRACE: Duration = Duration::from_secs(10);
/// The same for a request that writes, which may wait for a pod's end and for a binding.
const WRITE_GRACE: Duration = Duration::from_secs(30);
/// Least time for the plan that looks for a repeated change, which may wait for the garbage collector.
const MIN_REPLAN: Duration = Duration::from_secs(5);

/// The flags `--dry-run`, `--force`, `--yes`, `--no-wait` and `--timeout`.
#[derive(Clone, Copy, Debug)]
pub struct Consent {
    pub dry_run: bool,
    pub force: bool,
    pub yes: bool,
    pub no_wait: bool,
    pub timeout: Duration,
}

pub(crate) struct Course<'a> {
    pub consent: Consent,
    pub connection: &'a Connection,
    pub is_json: bool,
    pub colours: Colours,
    /// Objects that have to work afterwards, even if the plan does not reach them.
    pub failing: &'a [Object],
    /// `None` for an undo.
    pub find_hindrances: Option<FindHindrances<'a>>,
}

/// The client's part in judging the outcome of a restore.
#[derive(Clone, Copy)]
pub struct Expectation<'a> {
    /// Workloads that have to become ready although the restore does not write them.
    pub workloads: &'a [Object],
    pub find_hindrances: FindHindrances<'a>,
}

/// Sends the request with these options, for the change that the plan has shown, if any.
pub(crate) type Ask<'a> = &'a dyn Fn(Options, Option<i64>) -> Result<Plan, Error>;

/// The files of volumes that a restore puts on their nodes.
pub struct Data<'a> {
    /// True if that is needed even where no object is written.
    pub is_missing: bool,
    /// Runs once the user has agreed, before the first write.
    pub place: &'a mut dyn FnMut() -> anyhow::Result<()>,
}

/// Whether a plan can be performed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Verdict {
    Ready,
    NeedsForce,
    Impossible,
    NothingToDo,
}

impl Verdict {
    pub(crate) fn new(plan: &Plan, options: Options, data: Option<&Data<'_>>) -> Self {
        let is_doable = |step: &Step| step.writes() && step.error.is_none();
        let has_work = !plan.steps.iter().any(Step::stops_all)
            && (plan.steps.iter().any(is_doable) || data.is_some_and(|data| data.is_missing));
        match (has_work, plan.steps.iter().any(Step::blocks)) {
            (false, true) => Self::Impossible,
            (false, false) => Self::NothingToDo,
            (true, true) if !options.force => Self::NeedsForce,
            (true, _) => Self::Ready,
        }
    }
}

/// Brings objects of a backup into a running cluster. `volumes_with_data` are the names of the local PersistentVolumes
/// that have their files once `data` is placed.
pub fn restore(
    connection: &Connection,
    (objects, volumes_with_data): (Vec<Value>, Vec<String>),
    consent: Consent,
    data: Data<'_>,
    expectation: Expectation<'_>,
) -> anyhow::Result<()> {
    let restore = Restore { objects, volumes_with_data, options: Options::default() };
    let course = Course::for_restore(connection, consent, expectation);
    let path = path("", "restores", &[]);
    course.follow(
        &|options, _| connection.post(&path, &Restore { options, ..restore.clone() }),
        Some(data),
    )
}

/// Waits for the workloads that use `claims`, which are present objects. Writes nothing.
pub fn await_workloads(
    connection: &Connection,
    claims: Vec<Value>,
    consent: Consent,
    find_hindrances: FindHindrances<'_>,
) -> anyhow::Result<()> {
    let restore = Restore { objects: claims, ..Restore::default() };
    let expectation = Expectation { workloads: &[], find_hindrances };
    let course = Course::for_restore(connection, consent, expectation);
    let path = path("", "restores", &[]);
    let ask = |_: Options, _: Option<i64>| connection.post::<Plan>(&path, &restore);
    let plan = course.settled(&ask, restore.options, None)?;
    course.wait(&ask, restore.options, &plan, &Concerned::default())
}

pub(crate) fn confirm(is_given: bool, question: &str) -> anyhow::Result<()> {
    ensure!(is_given || output::ask(question)?, "nothing was changed; --yes does not ask");
    Ok(())
}

fn add_awaited(plan: &mut Plan, workloads: &[Object]) {
    for workload in workloads {
        if !plan.awaited.contains(workload) {
            plan.awaited.push(workload.clone());
        }
    }
}

/// All that `--force` would override or accept.
fn conflicts(plan: &Plan) -> Vec<String> {
    let faults = plan.steps.iter().filter(|step| step.blocks());
    faults.map(|step| format!("{} {:?} {:?}", step.object, step.conflict, step.loss)).collect()
}

/// The steps that were not done, with the reasons.
pub(crate) fn faults(outcome: &Plan, is_forced: bool) -> Vec<String> {
    let faults = outcome.steps.iter().filter(|step| !step.done).filter_map(|step| {
        let unforced = step.conflict.as_ref().or(step.loss.as_ref()).filter(|_| !is_forced);
        let fault = step.error.as_ref().or(unforced)?;
        Some(printable(&format!("{}: {fault}", step.object)))
    });
    faults.collect()
}

/// Adds the losses of earlier responses, which a later plan takes for the present state.
pub(crate) fn keep_losses(outcome: &mut Plan, earlier: &[Step]) {
    let lossy = earlier.iter().filter(|step| step.writes() && step.loss.is_some());
    let losses: BTreeMap<_, _> = lossy.map(|step| (&step.object, &step.loss)).collect();
    for step in outcome.steps.iter_mut().filter(|step| step.loss.is_none()) {
        if let Some(&loss) = losses.get(&step.object) {
            step.loss.clone_from(loss);
        }
    }
}

impl<'a> Course<'a> {
    fn for_restore(
        connection: &'a Connection,
        consent: Consent,
        expectation: Expectation<'a>,
    ) -> Self {
        Self {
            consent,
            connection,
            is_json: false,
            colours: Colours::default(),
            failing: expectation.workloads,
            find_hindrances: Some(expectation.find_hindrances),
        }
    }

    pub fn follow(&self, ask: Ask<'_>, data: Option<Data<'_>>) -> anyhow::Result<()> {
        let Consent { dry_run, force, yes, .. } = self.consent;
        let options = Options { perform: false, force, batch: rand::random::<u32>().max(1) };
        let mut plan = self.settled(ask, options, None)?;
        let verdict = Verdict::new(&plan, options, data.as_ref());
        let concerned =
            if self.consent.no_wait { Concerned::default() } else { self.examine(&mut plan) };
        let goes_on = verdict == Verdict::Ready && !dry_run;
        match (self.is_json, goes_on) {
            (false, _) => lines(&plan, self.colours).iter().for_each(|line| println!("{line}")),
            (true, true) => lines(&plan, self.colours).iter().for_each(|line| eprintln!("{line}")),
            (true, false) => output::json(&plan)?,
        }
        ensure!(
            verdict != Verdict::Impossible,
            "nothing was changed, because of the faults in the plan"
        );
        ensure!(
            verdict != Verdict::NeedsForce,
            "nothing was changed; --force overrides conflicts, and leaves out what cannot come back{}",
            way_past_successors(&plan).map(|way| format!("\n{way}")).unwrap_or_default()
        );
        if verdict == Verdict::NothingToDo {
            // An earlier attempt may have written all, and failed in its wait.
            self.wait(ask, options, &plan, &concerned)?;
            eprintln!("nothing to do: all is as it should be");
        }
        if !goes_on {
            return Ok(());
        }
        confirm(yes, "Proceed?")?;
        let shown = plan.change.as_ref().map(|change| change.id);
        if !yes && (force || shown.is_some()) {
            let again = self.settled(ask, options, shown)?;
            let size = |plan: &Plan| plan.change.as_ref().map(|change| change.others);
            ensure!(
                size(&again) <= size(&plan),
                "nothing was changed, since that command has written more objects than the plan shows; run the undo again"
            );
            // Force must override only the conflicts that the user has seen.
            ensure!(
                !force || conflicts(&again) == conflicts(&plan),
                "nothing was changed, since there are other conflicts now; run the command again"
            );
        }
        data.map_or(Ok(()), |data| (data.place)())?;
        let mut outcome = self.settled(ask, Options { perform: true, ..options }, shown)?;
        // A response may have been lost with its server.
        keep_losses(&mut outcome, &plan.steps);
        for warning in outcome.warnings.iter().filter(|it| !plan.warnings.contains(it)) {
            eprintln!("warning: {}", printable(warning));
        }
        self.report(&outcome)?;
        concerned.restart(self.connection);
        self.wait(ask, options, &plan, &concerned)
    }

    /// Finds what depends on an undo, and adds it to the plan. The objects of a backup have never worked here.
    pub fn examine(&self, plan: &mut Plan) -> Concerned {
        if plan.change.is_none() && plan.moment.is_none() {
            add_awaited(plan, self.failing);
            return Concerned::default();
        }
        self.connection.end_requests_in(self.consent.timeout.saturating_add(READ_GRACE));
        let concerned =
            Concerned::new(self.connection, plan, self.failing).unwrap_or_else(|error| {
                plan.warnings
                    .push(format!("it is unknown what else depends on these objects: {error}"));
                Concerned::default()
            });
        if plan.steps.iter().any(Step::writes) {
            plan.warnings.extend(concerned.notes());
        }
        add_awaited(plan, &concerned.workloads);
        concerned
    }

    fn wait(
        &self,
        ask: Ask<'_>,
        options: Options,
        plan: &Plan,
        concerned: &Concerned,
    ) -> anyhow::Result<()> {
        if self.consent.no_wait || self.consent.dry_run {
            return Ok(());
        }
        let readiness = self.readiness(ask, options, plan, concerned, &mut wait::printer())?;
        if self.find_hindrances.is_some() { readiness.report_restore() } else { readiness.report() }
    }

    /// Waits for the workloads of a performed plan. `options` must not ask for writes.
    pub fn readiness(
        &self,
        ask: Ask<'_>,
        options: Options,
        plan: &Plan,
        concerned: &Concerned,
        observe: wait::Observer<'_>,
    ) -> anyhow::Result<Readiness> {
        let begun = Instant::now();
        self.connection.end_requests_in(self.consent.timeout.saturating_add(READ_GRACE));
        let replan = || {
            let timeout = self.consent.timeout.saturating_sub(begun.elapsed()).max(MIN_REPLAN);
            let rest = Course { consent: Consent { timeout, ..self.consent }, ..*self };
            rest.settled(ask, options, plan.change.as_ref().map(|change| change.id))
        };
        let readiness = wait::until_ready(
            self.connection,
            plan,
            &replan,
            self.consent.timeout,
            self.find_hindrances,
            observe,
        )?;
        let left = self.consent.timeout.saturating_sub(begun.elapsed());
        self.connection.end_requests_in(left.saturating_add(READ_GRACE));
        let problems = concerned.remaining(self.connection, left, observe);
        match readiness {
            Readiness::Late { tally, faults } => {
                let faults = format!("{faults}\n{}", problems.unwrap_or_default());
                Ok(Readiness::Late { tally, faults: faults.trim_end().to_owned() })
            }
            Readiness::Unattended { .. } | Readiness::Broken { .. } => Ok(readiness),
            Readiness::NothingAwaited | Readiness::Ready { .. } => {
                let faults = problems
                    .context("the objects are written, but it is unknown whether they work")?;
                Ok(if faults.is_empty() { readiness } else { Readiness::Broken { faults } })
            }
        }
    }

    /// Asks until the server waits for nothing. Writes can be repeated, so they outlast a server's failure.
    pub fn settled(
        &self,
        ask: Ask<'_>,
        options: Options,
        shown: Option<i64>,
    ) -> anyhow::Result<Plan> {
        let mut begun = Instant::now();
        let mut told = None;
        let mut lossy = Vec::new();
        let mut subjects = HashSet::new();
        let grace = if options.perform { WRITE_GRACE } else { READ_GRACE };
        loop {
            let left = self.consent.timeout.saturating_sub(begun.elapsed());
            self.connection.end_requests_in(left.saturating_add(grace));
            let awaited = match ask(options, shown) {
                Ok(Plan { waits_for: Some(subject), steps, .. }) => {
                    lossy.extend(steps);
                    // Each pod of a long rollout has the whole time.
                    if options.perform && subjects.insert(subject.clone()) {
                        begun = Instant::now();
                    }
                    printable(&subject)
                }
                Ok(mut plan) => {
                    keep_losses(&mut plan, &lossy);
                    return Ok(plan);
                }
                Err(error)
                    if error
                        .code()
                        .map_or(options.perform, |code| matches!(code, 429 | 503 | 504)) =>
                {
                    format!("the server ({})", output::error_text(&error))
                }
                Err(error) => return Err(error.into()),
            };
            if begun.elapsed() >= self.consent.timeout {
                let state =
                    if options.perform { "a part may be done" } else { "nothing was changed" };
                bail!("gave up waiting for {awaited}; {state}, and the command can be repeated");
            }
            if begun.elapsed() > Duration::from_secs(1) && told.as_ref() != Some(&awaited) {
                eprintln!("waiting for {}", told.insert(awaited));
            }
            std::thread::sleep(PAUSE);
        }
    }

    fn report(&self, outcome: &Plan) -> anyhow::Result<()> {
        let steps = || outcome.steps.iter();
        if self.is_json {
            output::json(outcome)?;
        } else {
            let tasks = [
                (Task::Restore, "restored"),
                (Task::Revert, "reverted"),
                (Task::Delete, "deleted"),
            ];
            let done = tasks.map(|(task, word)| {
                (steps().filter(|it| it.done && it.task == task).count(), word)
            });
            let done = done.iter().filter(|(number, _)| *number > 0);
            let done = Vec::from_iter(
                done.map(|(number, word)| format!("{word} {}", count(*number, "object"))),
            );
            let back = outcome
                .id
                .map(|id| format!("; `coracle undo {id}` takes this back"))
                .unwrap_or_default();
            println!(
                "{}{back}",
                if done.is_empty() {
                    "no further object written".to_owned()
                } else {
                    done.join(", ")
                }
            );
        }
        for (step, loss) in steps().filter_map(|step| Some((step, step.loss.as_ref()?))) {
            eprintln!("warning: {}", printable(&format!("{}: {loss}", step.object)));
        }
        let faults = faults(outcome, self.consent.force);
        let hint = if self.consent.force { "" } else { ", or with --force to go on without these" };
        ensure!(
            faults.is_empty(),
            "{} left undone; run the command again once the cause is gone{hint}\n{}",
            count(steps().filter(|step| step.writes() && !step.done).count(), "step"),
            faults.join("\n")
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_outcome_has_the_losses_of_earlier_responses() {
        let step = Step { task: Task::Restore, done: true, ..Step::default() };
        let mut outcome = Plan { steps: vec![step.clone()], ..Plan::default() };
        keep_losses(&mut outcome, &[Step { loss: Some("empty".to_owned()), ..step }]);
        assert_eq!(outcome.steps[0].loss.as_deref(), Some("empty"));
    }
}
