//! The part of a command that one request does: the further steps, the dry runs, and the writes that are due.

use std::collections::BTreeSet;

use apiserver_core::call::Call;
use apiserver_core::journal::View;
use apiserver_core::registry::{Origin, WriteOptions, is_deleting};
use futures::StreamExt;
use resources::Status;

use super::claims::stopped_pods;
use super::earlier::Earlier;
use super::jobs::settle_jobs;
use super::lost_claims::loss_by_replacement;
use super::measure::{Act, Measure};
use super::pods::cached;
use super::rollout::{Replacement, replacements};
use super::stale::Finder;
use super::terminating::awaited_deletion;
use super::webhooks::{Webhooks, awaited_conversion};
use crate::history::api::{Object, Options, Plan, Step};
use crate::history::rights::{Rights, path_of};
use crate::history::states::States;
use crate::history::undo::out_of_reach::OutOfReach;
use crate::history::undo::perform::{Performer, WORKERS};
use crate::history::undo::plan::{Planned, Work};
use crate::history::undo::quota;
use crate::history::undo::storage::CLAIMS;

pub(in crate::history::undo) struct Course<'a> {
    pub call: &'a Call,
    pub view: &'a View<'a>,
    pub origin: Origin<'a>,
    pub options: Options,
    /// The first revision that is taken back; 0 for a restore.
    pub since: i64,
    /// The UIDs of the namespaces whose deletions are taken back with all their effects, also with later ones.
    pub swept: Vec<String>,
    pub out_of_reach: Option<OutOfReach>,
}

/// All steps of a plan, in their order.
struct Steps {
    measures: Vec<Measure>,
    /// The pods of the claims that are replaced.
    stopped: Vec<Step>,
    own: Vec<Planned>,
    replacements: Vec<Replacement>,
}

impl Steps {
    fn iter(&self) -> impl Iterator<Item = &Step> {
        let measures = self.measures.iter().map(|it| &it.step);
        let own = self.own.iter().map(|it| &it.step);
        measures.chain(&self.stopped).chain(own).chain(self.replacements.iter().map(|it| &it.step))
    }

    fn written(&self) -> BTreeSet<Object> {
        self.iter().filter(|step| step.writes()).map(|step| step.object.clone()).collect()
    }

    /// Leaves out the word that an object stays, if another step writes it.
    fn shown(&self) -> Vec<Step> {
        let written = self.written();
        self.iter()
            .filter(|it| it.writes() || it.blocks() || !written.contains(&it.object))
            .cloned()
            .collect()
    }
}

impl Course<'_> {
    /// The user has the rights for `own`. `measures` are the steps for stuck deletions.
    pub async fn finish(
        self,
        own: Vec<Planned>,
        measures: Vec<Measure>,
        warnings: &mut Vec<String>,
    ) -> Result<Plan, Status> {
        let Self { call, view, options, .. } = self;
        let mut plan = Plan {
            waits_for: awaited_deletion(&call.state.registry, &own, options.force)?,
            ..Plan::default()
        };
        if plan.waits_for.is_some() {
            return Ok(plan);
        }
        let batch = if options.batch == 0 { rand::random() } else { options.batch.into() };
        let origin = Origin { batch, ..self.origin };
        let earlier = if options.perform && options.batch != 0 {
            Earlier::read(view, &call.identity.user, origin).await?
        } else {
            Earlier::default()
        };
        let mut steps = Steps { measures, stopped: Vec::new(), own, replacements: Vec::new() };
        Box::pin(self.complete(&mut steps, &earlier, &mut plan.warnings)).await?;
        let performer = Performer { call, origin, options: WriteOptions::default() };
        // A dry run would meet the absent webhook. The request after the waiver makes up for it.
        if !steps.measures.iter().any(|it| matches!(it.act, Act::Waive(_))) {
            rehearse(&performer.rehearsal(), &mut steps.own).await;
        }
        if options.perform && !self.is_refused(&steps) {
            plan.waits_for = if steps.measures.is_empty() {
                Box::pin(self.perform(&performer, &mut steps, &earlier, &mut plan.id, warnings))
                    .await?
            } else {
                Box::pin(clear(&performer, &mut steps.measures, warnings)).await
            };
        }
        plan.id = earlier.id.or(plan.id);
        if plan.waits_for.is_none() {
            plan.steps = steps.shown();
            earlier.add_to(&mut plan.steps);
            if let Some(out_of_reach) = self.out_of_reach {
                out_of_reach.add_to(&mut plan);
            }
        } else {
            // The next plan no longer sees a loss that has happened.
            plan.steps = steps.iter().filter(|it| it.done && it.loss.is_some()).cloned().collect();
        }
        Ok(plan)
    }

    fn is_refused(&self, steps: &Steps) -> bool {
        let needs_force = self.out_of_reach.is_some() || steps.iter().any(Step::blocks);
        steps.iter().any(Step::stops_all) || needs_force && !self.options.force
    }

    /// Adds the steps for pods and webhooks, and checks the rights for all further steps.
    async fn complete(
        &self,
        steps: &mut Steps,
        earlier: &Earlier,
        warnings: &mut Vec<String>,
    ) -> Result<(), Status> {
        let call = self.call;
        settle_jobs(&call.state.registry, &mut steps.measures, &self.swept)?;
        let mut rights = Rights::of(call);
        for Measure { step, act } in &steps.measures {
            for verb in act.verbs() {
                rights.require(verb, path_of(&step.object, verb)).await?;
            }
        }
        steps.stopped = stopped_pods(call, &steps.own).await?;
        let states = States { registry: &call.state.registry, view: self.view };
        let since = earlier.undoes.unwrap_or(i64::MAX).min(self.since);
        let mut stale = Finder { states, since }.stale_pods(&steps.own, earlier).await?;
        let written = steps.written();
        stale.retain(|pod| !written.contains(&pod.name));
        steps.replacements = replacements(call, stale, warnings).await;
        for Replacement { step, .. } in &mut steps.replacements {
            step.loss =
                loss_by_replacement(states.registry, &step.object, &|it| written.contains(it))?;
        }
        let written = steps.written().into_iter().collect();
        let webhooks = Webhooks { call, written, force: self.options.force };
        let waivers = webhooks.waive(&mut steps.own, warnings).await?;
        steps.measures.splice(..0, waivers);
        Ok(())
    }

    /// Does the plan's own writes, and replaces the pods that are due. Returns the subject of a wait.
    async fn perform(
        &self,
        performer: &Performer<'_>,
        steps: &mut Steps,
        earlier: &Earlier,
        id: &mut Option<i64>,
        warnings: &mut Vec<String>,
    ) -> Result<Option<String>, Status> {
        let registry = &self.call.state.registry;
        let was_sound: Vec<bool> = steps.own.iter().map(|it| it.step.error.is_none()).collect();
        *id = performer.all(&mut steps.own, self.options.force, warnings).await;
        if let Some(room) = quota::awaited(&steps.own) {
            return Ok(Some(room));
        }
        let has_claims = steps
            .own
            .iter()
            .all(|it| !it.step.object.is("", CLAIMS) || it.step.done || !it.step.writes());
        steps.stopped.iter_mut().for_each(|step| step.done = has_claims);
        for (Planned { step, work, .. }, was_sound) in steps.own.iter().zip(was_sound) {
            if step.error.is_none() || !was_sound {
                continue;
            }
            let object = &step.object;
            if let Some(webhook) = awaited_conversion(registry, &steps.own, object) {
                return Ok(Some(webhook));
            }
            let is_replacement =
                matches!(work, Work::Create { replaces: Some(_), .. }) && !step.stops_all();
            if is_replacement && cached(registry, object)?.is_some_and(|it| is_deleting(&it)) {
                return Ok(Some(format!("the deletion of {object}")));
            }
        }
        if steps.replacements.is_empty() || self.is_refused(steps) {
            return Ok(None);
        }
        let mut is_early = false;
        for Planned { step: input, work, .. } in &steps.own {
            if matches!(work, Work::Nothing) {
                continue;
            }
            for Replacement { step, pod } in &mut steps.replacements {
                if !pod.inputs.contains(&input.object) {
                    continue;
                }
                // A controller that repeats the accident would have pods replaced without end.
                if input.done && !earlier.tasks.contains_key(&input.object) {
                    is_early = true;
                } else {
                    step.error = Some(format!("{} does not keep the wanted state", input.object));
                }
            }
        }
        if is_early {
            return Ok(Some("the replacement of pods".to_owned()));
        }
        performer.roll(&mut steps.replacements, warnings).await
    }
}

async fn rehearse(rehearsal: &Performer<'_>, all: &mut [Planned]) {
    let shared = &*all;
    let rehearsed =
        futures::stream::iter(0..shared.len()).map(|at| rehearsal.rehearse(&shared[at]));
    let errors: Vec<_> = rehearsed.buffered(WORKERS).collect().await;
    let registry = &rehearsal.call.state.registry;
    for (at, error) in errors.into_iter().enumerate() {
        let error =
            error.filter(|_| awaited_conversion(registry, all, &all[at].step.object).is_none());
        all[at].step.error = all[at].step.error.take().or(error);
    }
}

/// Takes the measures until one fails. More may have been deleted up to the last moment, so the rest needs a new plan.
async fn clear(
    performer: &Performer<'_>,
    measures: &mut [Measure],
    warnings: &mut Vec<String>,
) -> Option<String> {
    for measure in measures {
        if let Err(status) = performer.take(measure, warnings).await {
            measure.step.error = Some(status.message);
            return None;
        }
        measure.step.done = true;
    }
    Some("the remaining steps".to_owned())
}
