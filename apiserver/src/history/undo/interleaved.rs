//! Others' writes in the middle of the command that is taken back, or of the undo itself.

use std::collections::{BTreeMap, HashMap};

use apiserver_core::call::Call;
use apiserver_core::journal::{Record, Search, Term, View};
use apiserver_core::registry::refused;
use bytes::Bytes;
use resources::Status;
use serde_json::Value;

use super::past::Author;
use crate::history::api::Object;
use crate::history::states::{States, recorded_part};

/// The conflicts of the objects that another command has written between two of `records`. The state before the first
/// of those lacks that write too.
pub(super) async fn conflicts(
    view: &View<'_>,
    records: &BTreeMap<i64, Record>,
) -> Result<BTreeMap<Object, String>, Status> {
    let mut spans = HashMap::<&Bytes, (&Record, i64)>::new();
    for record in records.values().filter(|it| !it.is_sequel()) {
        spans.entry(&record.key).or_insert((record, 0)).1 = record.revision;
    }
    spans.retain(|_, (first, last)| first.revision < *last);
    let mut conflicts = BTreeMap::new();
    let start = spans.values().map(|(first, _)| first.revision).min();
    let end = spans.values().map(|(_, last)| *last).max();
    let Some((start, end)) = start.zip(end) else { return Ok(conflicts) };
    let terms: Vec<_> =
        spans.values().map(|(it, _)| Term::object(&it.namespace, &it.name)).collect();
    let mut cursor = view.search(Search::of(terms).after(start).before(end));
    while let Some(record) = cursor.next().await.map_err(refused)? {
        let Some(&(first, last)) = spans.get(&record.key) else { continue };
        let Record { user, revision, .. } = &record;
        // An undo or a restore keeps some of its writes out of its batch.
        let is_own = records.contains_key(revision)
            || record.has_author_of(first)
                && record.client == first.client
                && matches!(&*first.verb, "undo" | "restore");
        if (first.revision..last).contains(revision) && record.is_by_client() && !is_own {
            let conflict = format!(
                "{user} has changed it during the command (change {revision}), which would be taken back too"
            );
            conflicts.insert(Object::from(first), conflict);
        }
    }
    Ok(conflicts)
}

/// The recorded part of an object that has changed after the revision `since`, unless a person has had a part in
/// that. `batch` is that of the undo's own writes.
pub(super) async fn left_by_programs(
    call: &Call,
    object: &Object,
    since: i64,
    batch: u64,
) -> Result<Option<Value>, Status> {
    let view = &crate::history::tenure::view(call).await?;
    let mut cursor =
        view.search(Search::of([Term::object(&object.namespace, &object.name)]).after(since));
    let mut key = None;
    while let Some(record) = cursor.next().await.map_err(refused)? {
        if Object::from(&record) != *object {
            continue;
        }
        if Author::from(&record) == Author::Person && record.batch != batch {
            return Ok(None);
        }
        key = Some(record.key);
    }
    let Some(key) = key else { return Ok(None) };
    let states = States { registry: &call.state.registry, view };
    Ok(states.present(object, key).await?.as_ref().map(recorded_part))
}
