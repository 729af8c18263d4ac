//! Pods without a controller that an interrupted attempt has stopped for a claim's replacement, and not created again.
//!
//! A plan's own deletions of pods come before those of claims. So a pod that the same command deletes later was to restart.
//! A claim that was terminating already has no such record. Then the pods count that have used it, and that a restore or
//! an undo of the same change has deleted.

use std::collections::{BTreeSet, HashMap, HashSet};

use apiserver_core::journal::{Action, Record, Search, Term};
use apiserver_core::registry::refused;
use resources::Status;

use super::pods::held_claims;
use crate::history::api::Object;
use crate::history::states::States;
use crate::history::undo::form;
use crate::history::undo::storage::CLAIMS;
use crate::history::undo::wish::{Wanted, Wish};

pub(in crate::history::undo) fn is_deletion_by_plan(record: &Record) -> bool {
    record.begins_deletion() && matches!(&*record.verb, "undo" | "restore")
}

/// Adds the wishes for those pods. Attempts up to the revision `since` are left alone. `undoes` is 0 for a restore.
pub(in crate::history::undo) async fn resume_restarts(
    states: States<'_>,
    since: i64,
    undoes: i64,
    wishes: &mut Vec<Wish>,
) -> Result<(), Status> {
    let ClaimDeletions { first, by_batch } = claim_deletions(states, since, wishes).await?;
    let Some(earliest) = first.values().copied().min() else { return Ok(()) };
    let mut known: BTreeSet<Object> = wishes.iter().map(|it| it.object.clone()).collect();
    let namespaces: HashSet<&str> = first.keys().map(|(namespace, _)| namespace.as_str()).collect();
    let terms: Vec<_> = namespaces.iter().copied().map(Term::namespace).collect();
    let mut cursor = states.view.search(Search::of(terms).after(earliest));
    let follows_claim =
        |it: &Record| by_batch.get(&it.batch).is_some_and(|claim| *claim < it.revision);
    let is_stop = |it: &Record| {
        it.is("", "pods")
            && is_deletion_by_plan(it)
            && namespaces.contains(it.namespace.as_str())
            && (follows_claim(it) || it.undoes == undoes)
    };
    while let Some(stop) = cursor.find(is_stop).await.map_err(refused)? {
        let former = states.before(&stop).await?;
        let Some(former) = former.filter(|pod| !form::has_controller(pod)) else { continue };
        let held_deleted_claim = held_claims(&former).any(|name| {
            first
                .get(&(stop.namespace.clone(), name.to_owned()))
                .is_some_and(|claim| *claim < stop.revision)
        });
        if !follows_claim(&stop) && !held_deleted_claim {
            continue;
        }
        let object = Object::from(&stop);
        let search = Search::of([Term::object(&stop.namespace, &stop.name)]);
        let mut later = states.view.search(search.after(stop.revision));
        let is_return = |it: &Record| it.key == stop.key && it.action() == Action::Created;
        if later.find(is_return).await.map_err(refused)?.is_none() && known.insert(object.clone()) {
            let present = states.present(&object, stop.key.clone()).await?;
            let wanted = Wanted::Former(former);
            wishes.push(Wish { object, wanted, after: None, present, later: None });
        }
    }
    Ok(())
}

/// The revisions at which claims with the names of wanted ones were first deleted.
#[derive(Default)]
struct ClaimDeletions {
    /// By namespace and name.
    first: HashMap<(String, String), i64>,
    /// By the batch of an undo or a restore.
    by_batch: HashMap<u64, i64>,
}

async fn claim_deletions(
    states: States<'_>,
    since: i64,
    wishes: &[Wish],
) -> Result<ClaimDeletions, Status> {
    let claims: BTreeSet<&Object> = wishes
        .iter()
        .filter(|it| {
            it.object.is("", CLAIMS) && matches!(it.wanted, Wanted::Former(_) | Wanted::Saved(_))
        })
        .map(|it| &it.object)
        .collect();
    let mut found = ClaimDeletions::default();
    if claims.is_empty() {
        return Ok(found);
    }
    let terms: Vec<_> = claims.iter().map(|it| Term::object(&it.namespace, &it.name)).collect();
    let mut cursor = states.view.search(Search::of(terms).after(since));
    while let Some(record) = cursor.find(Record::begins_deletion).await.map_err(refused)? {
        if claims.contains(&Object::from(&record)) {
            found.first.insert((record.namespace.clone(), record.name.clone()), record.revision);
            if is_deletion_by_plan(&record) {
                found.by_batch.insert(record.batch, record.revision);
            }
        }
    }
    Ok(found)
}
