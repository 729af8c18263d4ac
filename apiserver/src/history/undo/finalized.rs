//! Further wishes for the objects that a finalizer's controller has deleted, in any namespace.
//!
//! No owner reference ties them to the finalized object. A deletion belongs to it if one of the object's controllers made
//! it while the object was Terminating, and if one of the two objects names the other. A controller works for many
//! objects at once, so the time alone proves nothing; but then a deletion of data still stops the plan.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use apiserver_core::call::Call;
use apiserver_core::journal::{Action, Record, Search, Term};
use apiserver_core::registry::{is_deleting, refused};
use objects::fields::{map, text};
use resources::Status;
use serde_json::Value;

use super::obstacles::foreign_finalizers;
use super::out_of_reach::OutOfReach;
use super::remarks::Remarks;
use super::storage::{CLAIMS, VOLUMES};
use super::wish::{self, Wanted, Wish};
use crate::history::api::Object;
use crate::history::causes::{Causes, check_size};
use crate::history::rights::Rights;
use crate::history::states::{States, uid};

/// An application of applications has finalizers on each level. Objects on deeper levels stay deleted.
const MAX_DEPTH: usize = 4;

/// The time in which an object has waited for another party's finalizer.
struct Finalization {
    object: Object,
    uid: String,
    /// The revision of its deletion.
    begin: i64,
    /// The revision at which it went, or its deletion was cancelled.
    end: i64,
    /// The programs that have written it.
    controllers: HashSet<String>,
    /// The words in its specification and status.
    words: HashSet<String>,
}

/// Flux impersonates its tenants' accounts.
fn real_user(record: &Record) -> &str {
    if record.impersonator.is_empty() { &record.user } else { &record.impersonator }
}

/// The Job of a clean-up may run kubectl.
fn is_by_program(record: &Record) -> bool {
    !record.is_by_controller()
        && record.undoes == 0
        && (record.is_by_operator() || record.is_by_service_account())
}

/// Flux lists an object as `NAMESPACE_NAME_GROUP_KIND`.
fn collect_words(value: &Value, words: &mut HashSet<String>) {
    match value {
        Value::String(text) => words.extend(text.split(['_', '/']).map(str::to_owned)),
        Value::Array(list) => list.iter().for_each(|item| collect_words(item, words)),
        Value::Object(fields) => fields.values().for_each(|field| collect_words(field, words)),
        _ => {}
    }
}

impl Finalization {
    fn new(object: &Object, former: &Value, begin: i64) -> Self {
        let mut words = HashSet::new();
        collect_words(&former["spec"], &mut words);
        collect_words(&former["status"], &mut words);
        Self {
            object: object.clone(),
            uid: uid(former).to_owned(),
            begin,
            end: i64::MAX,
            controllers: HashSet::new(),
            words,
        }
    }

    fn spans(&self, deletion: &Record) -> bool {
        (self.begin..self.end).contains(&deletion.revision)
            && self.controllers.contains(real_user(deletion))
    }

    /// True if a label or an annotation of `part` names the object. Argo CD's has the form `APPLICATION:KIND:NAME`.
    fn is_named_by(&self, part: &Value) -> bool {
        let Object { namespace, name, .. } = &self.object;
        let marks = ["metadata.labels", "metadata.annotations"].map(|path| map(part, path));
        let values = marks.into_iter().flatten().flat_map(|marks| marks.values());
        values.filter_map(|value| value.as_str()?.split(':').next()).any(|mark| {
            mark == name
                || mark == self.uid
                || mark.split_once(['/', '_']) == Some((namespace, name))
        })
    }

    fn names(&self, part: &Value) -> bool {
        let namespace = text(part, "metadata.namespace");
        let is_near = namespace.is_empty() || namespace == self.object.namespace;
        self.words.contains(text(part, "metadata.name"))
            && (is_near || self.words.contains(namespace))
    }
}

/// `undone` are the records that the undo takes back.
pub(super) async fn add_wishes(
    call: &Call,
    states: States<'_>,
    undone: &BTreeMap<i64, Record>,
    wishes: &mut Vec<Wish>,
    remarks: &mut Remarks,
) -> Result<(), Status> {
    let mut pending = finalizations(undone, wishes);
    if pending.is_empty() {
        return Ok(());
    }
    let mut known: BTreeSet<Object> = wishes.iter().map(|wish| wish.object.clone()).collect();
    for _ in 0..MAX_DEPTH {
        find_controllers(states, &mut pending).await?;
        let deletions = deletions(call, states, &pending, &known, remarks).await?;
        if deletions.is_empty() {
            break;
        }
        let records = Causes::new(states.view).with_effects(deletions, |record| record).await?;
        let mut further = wish::of_records(states, &records).await?;
        further.retain(|wish| known.insert(wish.object.clone()));
        pending = finalizations(&records, &further);
        wishes.extend(further);
    }
    Ok(())
}

fn finalizations(undone: &BTreeMap<i64, Record>, wishes: &[Wish]) -> Vec<Finalization> {
    let marked =
        undone.values().filter(|record| record.action() == Action::Marked && !record.is_sequel());
    let begins: HashMap<&str, i64> = marked.map(|record| (&*record.uid, record.revision)).collect();
    let found = wishes.iter().filter_map(|wish| {
        let Wanted::Former(former) = &wish.wanted else { return None };
        foreign_finalizers(former).next()?;
        Some(Finalization::new(&wish.object, former, *begins.get(uid(former))?))
    });
    found.collect()
}

/// Gives each finalization its controllers and its end.
async fn find_controllers(states: States<'_>, all: &mut [Finalization]) -> Result<(), Status> {
    let terms = all.iter().map(|one| Term::object(&one.object.namespace, &one.object.name));
    let mut cursor = states.view.search(Search::of(terms));
    let mut by_uid: HashMap<_, _> = all.iter_mut().map(|one| (one.uid.clone(), one)).collect();
    while let Some(record) = cursor.next().await.map_err(refused)? {
        let Some(finalization) = by_uid.get_mut(&record.uid) else { continue };
        if record.revision > finalization.begin && (record.ends_object() || record.undoes != 0) {
            finalization.end = record.revision;
        }
        // The one who has asked for the deletion may delete other things for its own reasons.
        if is_by_program(&record) && record.revision != finalization.begin {
            finalization.controllers.insert(real_user(&record).to_owned());
        }
    }
    Ok(())
}

/// The deletions that belong to the finalizations, and that the user may take back.
async fn deletions(
    call: &Call,
    states: States<'_>,
    all: &[Finalization],
    known: &BTreeSet<Object>,
    remarks: &mut Remarks,
) -> Result<Vec<Record>, Status> {
    let users = all.iter().flat_map(|one| &one.controllers).map(|user| Term::user(user));
    let search = Search::of(users);
    let begin = all.iter().map(|one| one.begin).min().unwrap_or(0);
    let end = all.iter().map(|one| one.end).max().unwrap_or(0);
    let mut cursor = states.view.search(search.after(begin).before(end));
    let is_candidate = |record: &Record| {
        record.begins_deletion()
            && !record.is_sequel()
            && is_by_program(record)
            && !known.contains(&record.into())
    };
    let mut rights = Rights::of(call);
    let mut deletions = Vec::new();
    let mut bytes = 0;
    while let Some(deletion) = cursor.find(is_candidate).await.map_err(refused)? {
        let spanning: Vec<_> = all.iter().filter(|one| one.spans(&deletion)).collect();
        let Some(first) = spanning.first() else { continue };
        let part = states.before(&deletion).await?.unwrap_or_default();
        let owner = spanning.iter().find(|one| one.is_named_by(&part) || one.names(&part));
        let is_visible = rights.reach("get", &deletion).await;
        let object = Object::from(&deletion);
        match owner {
            Some(owner) if is_visible => {
                remarks.note(&object, &format!("the finalizer of {} has deleted it", owner.object));
                bytes += deletion.former_size();
                deletions.push(deletion);
                check_size(states.view, deletions.len(), bytes)?;
            }
            Some(owner) if !is_back(states, &deletion)? => {
                remarks.out_of_reach = Some(OutOfReach::of_finalizer(owner.object.clone()));
            }
            None if is_visible && holds_data(&object) && !is_back(states, &deletion)? => {
                let loss = format!(
                    "its controller has deleted {object} at the same time; if that belongs to it, first run \
                     `coracle undo {}`",
                    deletion.revision
                );
                remarks.loss(&first.object, loss);
            }
            Some(_) | None => {}
        }
    }
    Ok(deletions)
}

fn holds_data(object: &Object) -> bool {
    [CLAIMS, VOLUMES, "namespaces"].iter().any(|resource| object.is("", resource))
}

fn is_back(states: States<'_>, deletion: &Record) -> Result<bool, Status> {
    let Record { group, resource, namespace, name, .. } = deletion;
    let present = states.registry.cached(group, resource, namespace, name)?;
    Ok(present.is_some_and(|present| uid(&present) == deletion.uid && !is_deleting(&present)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_part_names_its_object_or_is_named_by_it() {
        let object =
            Object { namespace: "gitops".into(), name: "shop".into(), ..Object::default() };
        let status = json!({"inventory": [{"id": "store_listed_apps_Deployment"}]});
        let finalization =
            Finalization::new(&object, &json!({"metadata": {"uid": "u1"}, "status": status}), 1);
        for (namespace, name, mark, belongs) in [
            ("store", "web", "shop", true),
            ("store", "web", "u1", true),
            ("store", "web", "gitops_shop:apps/Deployment:store/web", true),
            ("shop", "web", "mail:apps/Deployment:shop/web", false),
            ("store", "web", "other/shop", false),
            ("store", "listed", "", true),
            ("other", "listed", "", false),
        ] {
            let part = json!({"metadata": {"namespace": namespace, "name": name, "annotations": {"a": mark}}});
            assert_eq!(
                finalization.is_named_by(&part) || finalization.names(&part),
                belongs,
                "{part}"
            );
        }
    }
}
