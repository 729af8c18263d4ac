//! The records of health in the store, under `NAMESPACE/RESOURCE/NAME`.

use std::collections::BTreeMap;

use apiserver_core::call::Call;
use apiserver_core::journal::{Journal, Record, View};
use apiserver_core::registry::refused;
use bytes::Bytes;
use jiff::Timestamp;
use resources::Status;
use store_contract::{
    Compare, CompareResult, CompareTarget, DeleteRangeRequest, Error, KeyRange, KeyValue,
    PutRequest, RangeRequest, RequestOp, Txn,
};

use super::record::{Health, Transition};
use crate::history::api::Object;
use crate::history::rights::Rights;
use crate::history::selection::Selection;

/// Records in one transaction. etcd allows 128 operations.
pub(super) const BATCH: usize = 100;

fn key(journal: &Journal, object: &Object) -> Bytes {
    let Object { namespace, resource, name, .. } = object;
    format!("{}{namespace}/{resource}/{name}", journal.health_prefix()).into()
}

async fn read(journal: &Journal, range: KeyRange) -> Result<Vec<KeyValue>, Error> {
    let request = RangeRequest { range, serializable: true, ..RangeRequest::default() };
    Ok(journal.store().range(request).await?.kvs)
}

/// A record that cannot be read counts as absent, and the next transition replaces it.
fn decode(stored: &KeyValue) -> Option<Health> {
    serde_json::from_slice(&stored.value.read().ok()?).ok()
}

/// The records of a namespace, or of all if it is empty.
pub(super) async fn all(journal: &Journal, namespace: &str) -> Result<Vec<Health>, Error> {
    let slash = if namespace.is_empty() { "" } else { "/" };
    let prefix = format!("{}{namespace}{slash}", journal.health_prefix());
    Ok(read(journal, KeyRange::prefix(prefix)).await?.iter().filter_map(decode).collect())
}

pub(in crate::history) async fn find(
    journal: &Journal,
    object: &Object,
) -> Result<Option<Health>, Status> {
    let stored = read(journal, KeyRange::single(key(journal, object))).await.map_err(refused)?;
    Ok(stored.first().and_then(decode))
}

/// The selected records that the user may see, by the rule for their objects' changes.
pub(in crate::history) async fn readable(
    call: &Call,
    view: &View<'_>,
    selection: &Selection,
    rights: &mut Rights<'_>,
) -> Result<Vec<Health>, Status> {
    let verb = if selection.object.is_some() { "get" } else { "list" };
    let mut shown = Vec::new();
    for mut health in all(&call.state.journal, &selection.namespace).await.map_err(refused)? {
        let Object { group, resource, kind, namespace, name } = health.object.clone();
        let mut record = Record { group, resource, kind, namespace, name, ..Record::default() };
        let is_selected = selection.object.as_ref().is_none_or(|object| object.matches(&record));
        if !is_selected || !rights.reach(verb, &record).await {
            continue;
        }
        // The record belongs to a name, which a former namespace may have had.
        for period in std::mem::take(&mut health.periods) {
            record.revision = period.from_revision;
            record.time = period.from.parse().map_or(0, Timestamp::as_microsecond);
            if view.shows(&record).await.map_err(refused)? {
                health.periods.push(period);
            }
        }
        if !health.periods.is_empty() {
            shown.push(health);
        }
    }
    Ok(shown)
}

/// Applies the transitions of at most [`BATCH`] workloads. False if another server has written one of them meanwhile.
pub(super) async fn write(
    journal: &Journal,
    transitions: &BTreeMap<Object, Vec<Transition>>,
) -> Result<bool, Error> {
    let mut txn = Txn::default();
    for (object, own) in transitions {
        let key = key(journal, object);
        let stored = read(journal, KeyRange::single(key.clone())).await?.pop();
        let empty = || Health { object: object.clone(), periods: Vec::new() };
        let before = stored.as_ref().and_then(decode).unwrap_or_else(empty);
        let mut health = before.clone();
        own.iter().for_each(|transition| health.apply(transition));
        if health == before {
            continue;
        }
        txn.compare.push(Compare {
            range: KeyRange::single(key.clone()),
            result: CompareResult::Equal,
            target: CompareTarget::ModRevision(stored.map_or(0, |stored| stored.mod_revision)),
        });
        let value = serde_json::to_vec(&health).expect("a record has only strings and numbers");
        txn.success.push(RequestOp::Put(PutRequest {
            key,
            value: value.into(),
            ..PutRequest::default()
        }));
    }
    Ok(txn.success.is_empty() || journal.store().txn(txn).await?.succeeded)
}

pub(super) async fn remove(journal: &Journal, records: &[Health]) -> Result<(), Error> {
    for batch in records.chunks(BATCH) {
        let ranges = batch.iter().map(|health| KeyRange::single(key(journal, &health.object)));
        let deletions = ranges.map(|range| DeleteRangeRequest { range, prev_kv: false });
        let success = deletions.map(RequestOp::DeleteRange).collect();
        journal.store().txn(Txn { success, ..Txn::default() }).await?;
    }
    Ok(())
}
