//! Pods with claims that an earlier undo or restore has stopped, and whose end no node has confirmed.
//!
//! Their containers may still run on the former volume, and a kubelet would take them for those of a pod with the same
//! UID. So no later plan uses that UID again, whether it goes back to a change, a time or a backup.

use std::collections::HashMap;

use apiserver_core::journal::{Action, Record, Search, Term};
use apiserver_core::registry::{is_deleting, refused};
use objects::fields::{at_mut, has, items};
use resources::Status;
use serde_json::Value;

use super::interrupted::is_deletion_by_plan;
use crate::history::states::{States, uid};
use crate::history::undo::assigned;
use crate::history::undo::renewed::{Renewed, renew_uid};
use crate::history::undo::wish::{Wanted, Wish};

/// Gives those pods their next UID in the wishes, also where they are named as owners.
pub(in crate::history::undo) async fn avoid_unconfirmed_uids(
    states: States<'_>,
    wishes: &mut [Wish],
) -> Result<(), Status> {
    let returning = wishes.iter().filter(|wish| is_returning_pod(wish));
    let terms: Vec<_> =
        returning.map(|wish| Term::object(&wish.object.namespace, &wish.object.name)).collect();
    if terms.is_empty() {
        return Ok(());
    }
    let mut cursor = states.view.search(Search::of(terms));
    let is_relevant = |it: &Record| it.is("", "pods") && (is_stop(it) || is_confirmation(it));
    // The search finds the newest record first.
    let mut is_unconfirmed = HashMap::new();
    while let Some(record) = cursor.find(is_relevant).await.map_err(refused)? {
        is_unconfirmed.entry(record.uid.clone()).or_insert(is_stop(&record));
    }
    renew_wishes(wishes, &|pod| is_unconfirmed.get(pod) == Some(&true));
    Ok(())
}

/// A pod that is deleted without a grace period has no containers.
fn is_stop(record: &Record) -> bool {
    is_deletion_by_plan(record) && record.action() == Action::Marked
}

/// While a finalizer holds the pod, the kubelet's deletion is only a sequel.
fn is_confirmation(record: &Record) -> bool {
    (record.ends_object() || record.is_sequel()) && record.user.starts_with("system:node:")
}

/// True for a pod with claims that is to be created again, or to replace another.
fn is_returning_pod(wish: &Wish) -> bool {
    let (Wanted::Former(pod) | Wanted::Saved(pod)) = &wish.wanted else { return false };
    let is_update = wish.after.as_ref().is_some_and(|after| uid(after) == uid(pod));
    let has_claim = items(pod, "spec.volumes").iter().any(|it| has(it, "persistentVolumeClaim"));
    wish.object.is("", "pods") && !is_update && has_claim
}

fn renew_wishes(wishes: &mut [Wish], is_unconfirmed: &dyn Fn(&str) -> bool) {
    let mut renewed = Renewed::default();
    for wish in wishes.iter_mut().filter(|wish| is_returning_pod(wish)) {
        let (Wanted::Former(pod) | Wanted::Saved(pod)) = &mut wish.wanted else { continue };
        let former = uid(pod).to_owned();
        let living = wish.present.as_ref().filter(|it| !is_deleting(it)).map(uid);
        while is_unconfirmed(uid(pod)) && living != Some(uid(pod)) {
            renew_uid(pod);
        }
        renewed.insert(&former, uid(pod));
        // For a time, the restarted pod now counts as the former one, and is updated in place.
        if let Some(restarted) = wish.after.as_ref().filter(|after| uid(after) == uid(pod)) {
            assigned::keep(&wish.object, pod, restarted);
            assigned::copy(pod, restarted, "metadata", |name| name == "creationTimestamp");
        }
    }
    for wish in wishes {
        if let Wanted::Former(object) | Wanted::Saved(object) = &mut wish.wanted
            && let Some(Value::Array(owners)) = at_mut(object, "metadata.ownerReferences")
        {
            renewed.follow_owners(owners);
        }
    }
}
