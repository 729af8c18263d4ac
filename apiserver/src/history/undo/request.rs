//! The course of a request for an undo or a restore.

use std::collections::{BTreeMap, HashSet};

use apiserver_core::call::Call;
use apiserver_core::journal::{Action, Record, Search, Term, View};
use apiserver_core::registry::{Origin, Registry, is_derived, refused};
use base::order::Order;
use objects::fields::text;
use resources::Status;

use super::form::{self, DEFINITIONS};
use super::needs::Needs;
use super::obstacles::{
    Course, LostClaims, avoid_unconfirmed_uids, resume_restarts, settle_deletions,
};
use super::outlook::Outlook;
use super::permission::{Request, require_rights};
use super::plan::{Circumstances, Planned, plan};
use super::relations::Relations;
use super::remarks::Remarks;
use super::select::{Selected, select};
use super::target::Target;
use super::wish::{self, Wanted, Wish};
use super::{
    binned, dependents, finalized, finished, gaps, growth, interleaved, nodes, owners, past,
    pruned, quota, successors,
};
use crate::history::api::{Object, Options, Plan, Restore, Task, Undo};
use crate::history::states::States;
use crate::history::{cost, serve, tenure};

/// Microseconds without a further deletion after which the garbage collector counts as done.
const QUIET: i64 = 500_000;
/// Time by which a deletion is overdue when force no longer waits for it.
pub(super) const STUCK_SECONDS: i64 = 30;

pub async fn undo(call: &Call, request: Undo, warnings: &mut Vec<String>) -> Result<Plan, Status> {
    if let Some(claim) = &request.awaited_claim {
        return Ok(Plan { waits_for: binned::obstacle(call, claim).await?, ..Plan::default() });
    }
    if request.to.is_none() && !request.objects.is_empty() {
        return Err(Status::bad_request("objects needs a time in the field to"));
    }
    let registry = &call.state.registry;
    let view = &tenure::view(call).await?;
    if !call.state.journal.settings.is_on {
        warnings.push(
            "this server records no changes, so the plan may take later ones back too".to_owned(),
        );
    }
    registry.wait_for(view.revision).await?;
    let Target { mut wishes, records, undoes, mut remarks, heading, cut, terminating_claims } =
        match &request.to {
            Some(moment) => Box::pin(past::target(call, view, &request, moment)).await?,
            None => before_change(call, view, &request).await?,
        };
    let states = States { registry, view };
    let is_exact = request.to.is_some() || records.values().any(|it| it.undoes != 0);
    if !request.only {
        Box::pin(finalized::add_wishes(call, states, &records, &mut wishes, &mut remarks)).await?;
        Box::pin(pruned::add_wishes(states, cut.unwrap_or(undoes), &mut wishes)).await?;
    }
    let mut measures = settle_deletions(registry, &mut wishes, request.options.force)?;
    Box::pin(finished::settle(states, &mut wishes, &mut remarks)).await?;
    // Before the needs: another command may have deleted a claim in order to get an empty one.
    Box::pin(successors::count_as_effects(states, &mut wishes)).await?;
    let needs = Needs { states, since: undoes, is_exact };
    let lost = LostClaims { states, records: &records, cut };
    // A time decides which claim has a name. For a change the needs do, and tell of the command that has deleted it.
    if cut.is_some() {
        Box::pin(lost.add_wishes(terminating_claims, &mut wishes, &mut remarks)).await?;
    }
    Box::pin(needs.add_wishes(&mut wishes, &mut remarks)).await?;
    if cut.is_none() {
        Box::pin(lost.add_wishes(Vec::new(), &mut wishes, &mut remarks)).await?;
    }
    let shown = heading.change.as_ref().map_or(undoes, |change| change.id);
    // The wanted time alone says which pods there are.
    if request.to.is_none() {
        Box::pin(resume_restarts(states, undoes, shown, &mut wishes)).await?;
    }
    Box::pin(avoid_unconfirmed_uids(states, &mut wishes)).await?;
    // The objects that a workload needs may be stuck too.
    measures.extend(settle_deletions(registry, &mut wishes, request.options.force)?);
    wishes.iter_mut().for_each(nodes::keep_successor);
    let kept_sizes = growth::keep_sizes(&mut wishes);
    let outlook = Outlook::new(call, &wishes, &records, shown);
    let asked = Request::undo(&wishes);
    let mut all = prepare(call, wishes, None, request.options)?;
    require_rights(call, &all, &asked).await?;
    let out_of_reach = remarks.out_of_reach.take();
    remarks.annotate(&mut all);
    let first_undone = |object: &Object| {
        let own = || records.values().find(|record| Object::from(*record) == *object);
        cut.or_else(|| Some(own()?.revision)).unwrap_or(undoes)
    };
    Box::pin(dependents::guard(call, &mut all, &first_undone)).await?;
    let now = registry.sources.now().as_microsecond();
    let is_recent = |it: &Record| {
        (it.begins_deletion() || it.is_sequel()) && now.abs_diff(it.time) < QUIET.unsigned_abs()
    };
    // A busy cluster deletes pods all the time.
    if records.values().filter(|it| request.to.is_none() || !it.is("", "pods")).any(is_recent) {
        return Ok(Plan { waits_for: Some("the garbage collector".to_owned()), ..heading });
    }
    for planned in all
        .iter_mut()
        .filter(|it| it.step.task == Task::Delete && form::is_container(&it.step.object))
    {
        // A namespace or a definition that is newer than the wanted time has only newer contents.
        if request.to.is_none()
            && let Some(conflict) = newer_contents(call, view, planned, &records).await?
        {
            planned.step.conflict = Some(conflict);
        }
    }
    let origin = Origin { verb: "undo", undoes: shown, ..call.origin() };
    let since = records.keys().next().copied().unwrap_or(undoes);
    let is_recording = call.state.journal.settings.is_on;
    let swept = records
        .values()
        .filter(|it| is_recording && it.is("", "namespaces") && it.begins_deletion());
    let swept = swept.map(|it| it.uid.clone()).collect();
    let course =
        Course { call, view, origin, options: request.options, since, swept, out_of_reach };
    let mut plan = Box::pin(course.finish(all, measures, warnings)).await?;
    plan.change = heading.change;
    super::neighbours::add(&mut plan, heading.neighbours);
    plan.moment = heading.moment;
    plan.warnings.extend(heading.warnings);
    plan.warnings.extend(kept_sizes);
    outlook.complete(plan, view, request.options).await
}

async fn before_change(call: &Call, view: &View<'_>, request: &Undo) -> Result<Target, Status> {
    let Selected { first, records, heading, only_stamped, out_of_reach } =
        select(call, view, request).await?;
    let mut wishes =
        wish::of_records(States { registry: &call.state.registry, view }, &records).await?;
    for wish in wishes.iter_mut().filter(|wish| Some(&wish.object) == only_stamped.as_ref()) {
        wish.later = None;
    }
    // A name takes the other deletions of its command with it, but nobody has asked for a key among them.
    let named = Object::from(&first);
    for wish in wishes.iter_mut().filter(|wish| request.object.is_some() && wish.object != named) {
        if matches!(&wish.wanted, Wanted::Former(former) if form::is_own_key(&wish.object, former))
        {
            wish.wanted = Wanted::Derived(form::OWN_KEY);
        }
    }
    let mut remarks = Remarks::default();
    remarks.out_of_reach = out_of_reach;
    remarks.conflicts.extend(Box::pin(interleaved::conflicts(view, &records)).await?);
    let mut target =
        Target { wishes, records, undoes: first.revision, remarks, heading, ..Target::default() };
    if let Some(gap) = view.gap_after(first.time) {
        gaps::check_change(gap, request, &first, &mut target);
    }
    Ok(target)
}

pub async fn restore(call: &Call, warnings: &mut Vec<String>) -> Result<Plan, Status> {
    let registry = &call.state.registry;
    let view = &tenure::view(call).await?;
    registry.wait_for(view.revision).await?;
    let states = States { registry, view };
    view.memory.take(call.body.len() + cost::parsed(&call.body))?;
    let Restore { objects, volumes_with_data, options } = serve::body(call)?;
    let mut wishes = wish::of_objects(states, objects).await?;
    Box::pin(resume_restarts(states, 0, 0, &mut wishes)).await?;
    Box::pin(avoid_unconfirmed_uids(states, &mut wishes)).await?;
    let measures = settle_deletions(registry, &mut wishes, options.force)?;
    let mut remarks = Remarks::default();
    Box::pin(finished::settle(states, &mut wishes, &mut remarks)).await?;
    let undone = BTreeMap::new();
    let outlook = Outlook::new(call, &wishes, &undone, 0);
    let mut all = prepare(call, wishes, Some(&volumes_with_data), options)?;
    require_rights(call, &all, &Request::Restore).await?;
    remarks.annotate(&mut all);
    let origin = Origin { verb: "restore", ..call.origin() };
    let course =
        Course { call, view, origin, options, since: 0, swept: Vec::new(), out_of_reach: None };
    let plan = Box::pin(course.finish(all, measures, warnings)).await?;
    outlook.complete(plan, view, options).await
}

/// The steps in their order. The caches must have reached the revision of the wishes.
fn prepare(
    call: &Call,
    wishes: Vec<Wish>,
    with_data: Option<&[String]>,
    options: Options,
) -> Result<Vec<Planned>, Status> {
    let registry = &call.state.registry;
    let stuck_before = options.force.then(|| registry.sources.now().as_second() - STUCK_SECONDS);
    let planned = wishes.into_iter().map(|wish| {
        let kind = registry.resource(&wish.object.group, &wish.object.resource);
        let is_custom = kind.is_none_or(|kind| kind.row.custom.is_some());
        plan(wish, Circumstances { is_custom, stuck_before })
    });
    let mut all = Vec::from_iter(planned);
    owners::defer_returning(&mut all);
    Relations { registry, with_data, stuck_before }.settle(&mut all)?;
    quota::settle(registry, &mut all)?;
    pruned::add_losses(registry, &mut all);
    // Deletions come first, in the reverse order: they free names and addresses.
    let place = |it: &Planned| match it.step.task {
        Task::Revert if owners::disowns(it) => i32::MIN,
        Task::Delete => -1 - it.stage as i32,
        Task::Restore | Task::Revert | Task::Keep | Task::Skip => it.stage as i32,
    };
    all.order_by(|one, other| {
        (place(one), &one.step.object).cmp(&(place(other), &other.step.object))
    });
    Ok(all)
}

/// The conflict of a namespace or a definition that would take objects with it which others have put there.
async fn newer_contents(
    call: &Call,
    view: &View<'_>,
    container: &Planned,
    undone: &BTreeMap<i64, Record>,
) -> Result<Option<String>, Status> {
    call.state.registry.wait_for_new_resources().await?;
    let object = &container.step.object;
    if object.is(DEFINITIONS.0, DEFINITIONS.1) {
        let (plural, group) = object.name.split_once('.').unwrap_or_default();
        let Some(kind) = call.state.registry.resource(group, plural) else { return Ok(None) };
        let created =
            undone.values().filter(|it| it.is(group, plural) && it.action() == Action::Created);
        let created = HashSet::<_>::from_iter(created.map(|it| (&*it.namespace, &*it.name)));
        let objects = kind.cache.snapshot(0).objects;
        let has_others = objects.values().any(|it| !created.contains(&(it.namespace(), it.name())));
        return Ok(has_others.then(|| "objects of its kind would be deleted with it".to_owned()));
    }
    if has_further_objects(&call.state.registry, &object.name, undone)? {
        return Ok(Some("other objects in it would be deleted with it".to_owned()));
    }
    let first = undone.keys().next().copied().unwrap_or_default();
    let mut cursor = view.search(Search::of([Term::namespace(&object.name)]).after(first));
    let is_newer = |it: &Record| {
        it.namespace == object.name && it.is_by_client() && !undone.contains_key(&it.revision)
    };
    let newer = cursor.find(is_newer).await.map_err(refused)?;
    Ok(newer.map(|it| {
        format!("all in it would be deleted, and it has changed since (change {})", it.revision)
    }))
}

/// True if a namespace has an object that the change has not made, and that no controller would make again. Not all of
/// them have a record.
fn has_further_objects(
    registry: &Registry,
    namespace: &str,
    undone: &BTreeMap<i64, Record>,
) -> Result<bool, Status> {
    let known = HashSet::<&str>::from_iter(undone.values().map(|record| &*record.uid));
    for kind in registry.served().kinds().filter(|kind| kind.row.namespaced && !kind.row.expires) {
        for entry in kind.cached_in(namespace) {
            let object = entry.object()?.unwrap_or_default();
            let name = (&*kind.row.plural, entry.name());
            let is_made_anew =
                matches!(name, ("serviceaccounts", "default") | ("configmaps", form::AUTHORITY))
                    || form::has_controller(&object)
                    || is_derived(&kind.row, &object);
            if !is_made_anew && !known.contains(text(&object, "metadata.uid")) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
