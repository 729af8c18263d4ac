//! The records that an undo takes back.

use std::collections::BTreeMap;

use apiserver_core::call::Call;
use apiserver_core::journal::{Action, Record, Search, Term, View};
use apiserver_core::registry::refused;
use base::order::Order;
use objects::fields::{number, text};
use resources::Status;
use resources::status::Reason;

use crate::history::api::Undo;
use crate::history::causes::{Causes, check_size};
use crate::history::rights::Rights;
use crate::history::selection::Reference;
use crate::history::states::States;

/// The same whether it is missing or hidden from the user.
const NO_CHANGE: &str = "such change of an object that you may get";

pub(super) struct Selected {
    /// The record by which the change is known.
    pub first: Record,
    /// By revision.
    pub records: BTreeMap<i64, Record>,
}

pub(super) async fn select(call: &Call, view: &View<'_>, undo: &Undo) -> Result<Selected, Status> {
    let mut causes = Causes::new(view);
    let mut chosen = match (undo.change, &undo.object, &undo.release) {
        (_, Some(object), None) => vec![of_object(call, view, object).await?],
        (_, None, Some(name)) => of_release(call, view, &mut causes, name).await?,
        (Some(change), None, None) => of_request(view, change).await?,
        _ => return Err(Status::bad_request("name one of a change, an object and a release")),
    };
    chosen.order_by_key(|record| record.revision);
    let first = chosen[0].clone();
    if !Rights::of(call).reach("get", &first).await {
        return Err(not_found(NO_CHANGE));
    }
    if undo.change.is_some_and(|shown| chosen.iter().all(|record| record.revision != shown)) {
        let message = "there is a newer change than the one of the plan; run the command again";
        return Err(Status::new(409, Reason::Conflict, message));
    }
    if first.is_sequel() {
        let root =
            causes.root(&first).await?.map(|root| format!("; undo change {}", root.revision));
        return Err(Status::bad_request(format!(
            "change {} is only a step of a deletion{}",
            first.revision,
            root.unwrap_or_else(|| ", whose beginning the history no longer has".to_owned())
        )));
    }
    for change in chosen.clone() {
        chosen.extend(
            pods_scaled_away(States { registry: &call.state.registry, view }, &change).await?,
        );
    }
    Ok(Selected { first, records: causes.with_effects(chosen, |record| record).await? })
}

/// The deletions of the pods that a scale-down of a StatefulSet has taken away, if their claims go with them.
async fn pods_scaled_away(states: States<'_>, change: &Record) -> Result<Vec<Record>, Status> {
    if !change.is("apps", "statefulsets") || change.action() != Action::Updated {
        return Ok(Vec::new());
    }
    let later = states.later(&[change]).await?.remove(&change.revision).unwrap_or_default();
    let sides = states.before(change).await?.zip(states.after(change, &later).await?);
    let Some((before, after)) = sides else { return Ok(Vec::new()) };
    if text(&after, "spec.persistentVolumeClaimRetentionPolicy.whenScaled") != "Delete" {
        return Ok(Vec::new());
    }
    let ordinals = |set| {
        let start = number(set, "spec.ordinals.start");
        start..start + number(set, "spec.replicas")
    };
    let is_away = |pod: &Record| {
        let ordinal = pod.name.rsplit('-').next().and_then(|ordinal| ordinal.parse().ok());
        ordinal.is_some_and(|it| ordinals(&before).contains(&it) && !ordinals(&after).contains(&it))
    };
    let is_meant = |it: &Record| {
        it.is("", "pods") && it.begins_deletion() && it.causes.contains(&change.uid) && is_away(it)
    };
    let mut cursor =
        states.view.search(Search::of([Term::cause(&change.uid)]).after(change.revision));
    // Of each name, the oldest comes last.
    let mut pods = BTreeMap::new();
    while let Some(pod) = cursor.find(is_meant).await.map_err(refused)? {
        pods.insert(pod.name.clone(), pod);
    }
    Ok(pods.into_values().collect())
}

fn not_found(what: &str) -> Status {
    let message = format!("the history has no {what}; `coracle history` lists what it has");
    Status::new(404, Reason::NotFound, message)
}

fn in_namespace(call: &Call) -> String {
    Some(&call.path.namespace)
        .filter(|it| !it.is_empty())
        .map_or_else(String::new, |it| format!(" (namespace {it})"))
}

/// A change with the others of its request.
async fn of_request(view: &View<'_>, change: i64) -> Result<Vec<Record>, Status> {
    let named = view.record(change).await.map_err(refused)?;
    let named = named.ok_or_else(|| not_found(NO_CHANGE))?;
    if named.batch == 0 {
        return Ok(vec![named]);
    }
    let is_beside = |record: &Record| record.batch == named.batch && record.user == named.user;
    let (mut cursor, mut all, mut bytes) =
        (view.search(Search::of([Term::batch(named.batch)])), Vec::new(), 0);
    while let Some(record) = cursor.find(is_beside).await.map_err(refused)? {
        bytes += record.former.len();
        all.push(record);
        check_size(all.len(), bytes)?;
    }
    // A request for many objects may have met some that were being deleted already.
    all.retain(|record| !record.is_sequel() || record.revision == change);
    Ok(all)
}

/// An object's latest deletion or change by a client. Undos do not count, so the command can be repeated.
///
/// Nor does the creation of a deleted object's successor: a pipeline makes one at once, and the user wants back what was
/// lost, not a second deletion.
async fn of_object(call: &Call, view: &View<'_>, text: &str) -> Result<Record, Status> {
    let reference = Reference::parse(call, text)?;
    let is_meant = |record: &Record| {
        reference.matches(record)
            && record.undoes == 0
            && (record.is_by_client() || record.begins_deletion())
    };
    let mut cursor = view.search(reference.search());
    let latest = cursor.find(is_meant).await.map_err(refused)?.ok_or_else(|| {
        let what = format!("change by a user and no deletion of {text}{}", in_namespace(call));
        reference.unknown_kind().unwrap_or_else(|| not_found(&what))
    })?;
    if latest.action() != Action::Created {
        return Ok(latest);
    }
    let is_deletion =
        |record: &Record| is_meant(record) && record.key == latest.key && record.begins_deletion();
    let deletion = cursor.find(is_deletion).await.map_err(refused)?;
    Ok(deletion.unwrap_or(latest))
}

/// The writes of Helm's latest command for a release, or the deletion that has taken the release with it.
async fn of_release(
    call: &Call,
    view: &View<'_>,
    causes: &mut Causes<'_>,
    name: &str,
) -> Result<Vec<Record>, Status> {
    let release = format!("{}/{name}", call.path.namespace);
    let is_meant =
        |record: &Record| record.release == release && record.undoes == 0 && !record.is_sequel();
    let is_helms_own =
        |record: &Record| is_meant(record) && record.name.starts_with("sh.helm.release.");
    let mut cursor = view.search(Search::of([Term::release(&release)]));
    let last = cursor.find(is_helms_own).await.map_err(refused)?;
    let last =
        last.ok_or_else(|| not_found(&format!("Helm release {name}{}", in_namespace(call))))?;
    if let Some(root) = causes.root(&last).await? {
        return Ok(vec![view.record(root.revision).await.map_err(refused)?.unwrap_or(root)]);
    }
    let is_beside = |record: &Record| {
        is_meant(record) && (&record.user, &record.client) == (&last.user, &last.client)
    };
    let (mut all, mut bytes) = (vec![last.clone()], 0);
    while all.last().is_some_and(|oldest| !oldest.begins_release) {
        let Some(record) = cursor.find(is_beside).await.map_err(refused)? else {
            return Err(Status::bad_request(format!(
                "change {} to the release {name} is not part of a Helm command that the history has whole; undo changes \
                 by their numbers",
                last.revision
            )));
        };
        bytes += record.former.len();
        all.push(record);
        check_size(all.len(), bytes)?;
    }
    Ok(all)
}
