//! Reconciliation of the default roles and bindings at a start, as upstream: what is missing is added,
//! what administrators have added stays, and `autoupdate: "false"` protects an object.

use ::objects::fields::{at, ensure, entry, items, map};
use apiserver_core::authz::default_roles::DefaultRoles;
use apiserver_core::authz::default_roles::objects::{self, AUTOUPDATE, Object};
use apiserver_core::clock::time_text;
use apiserver_core::permission::coverage::uncovered;
use apiserver_core::permission::rule::{GROUP, Rule};
use apiserver_core::registry::{Registry, refused};
use bytes::Bytes;
use futures::future::try_join_all;
use resources::Status;
use serde_json::Value;
use store_contract::{
    Compare, CompareResult, CompareTarget, KeyRange, PutRequest, RequestOp, Store, Txn,
};

use crate::bootstrap::BootstrapError;

/// Writes in one transaction: etcd's default limit. It shrinks for a store with a lower one.
const BATCH: usize = 128;
/// Rounds against other apiservers that start at the same time, and for shrinking a batch to one.
const ATTEMPTS: usize = 12;

struct Write {
    key: Bytes,
    /// 0 for a new object.
    revision: i64,
    value: Bytes,
}

/// Returns when the caches, and so the authorizer, have the objects.
pub async fn reconcile(
    registry: &Registry,
    store: &dyn Store,
    which: DefaultRoles,
) -> Result<(), BootstrapError> {
    let failed = |status| BootstrapError::Create {
        kind: "the default roles".to_owned(),
        name: "and bindings".to_owned(),
        status,
    };
    let (objects, now) = (objects::all(which), time_text(registry.sources.now()));
    let mut batch = BATCH;
    for _ in 0..ATTEMPTS {
        let writes: Vec<Write> =
            objects.iter().filter_map(|object| plan(registry, object, &now)).collect();
        let sent = writes.chunks(batch).map(|writes| store.txn(transaction(writes)));
        let is_done = match try_join_all(sent).await {
            Ok(answers) => answers.iter().all(|answer| answer.succeeded),
            Err(store_contract::Error::TooManyOps) => {
                batch = batch.div_ceil(2);
                false
            }
            Err(error) => return Err(failed(refused(error))),
        };
        if registry.catch_up().await.is_ok() && is_done {
            return Ok(());
        }
    }
    Err(failed(Status::unavailable("they keep changing, or the store's watch is behind")))
}

fn plan(registry: &Registry, object: &Object, now: &str) -> Option<Write> {
    let kind = registry.resource(GROUP, &(object.kind.to_ascii_lowercase() + "s"))?;
    let suffix = kind.suffix(object.namespace, &object.name);
    let (revision, value) = match kind.cache.get(&suffix) {
        _ if kind.cache.is_unreadable(&suffix) => return None,
        None => (0, object.encode(now, &registry.sources.uid()).into()),
        Some(entry) if object.is_intact(&entry.value().ok()?) => return None,
        Some(entry) => {
            let (stored, managed) = kind.decode_owned(&entry.value().ok()?).ok()?;
            let wanted = serde_json::from_str(&object.encode(now, "")).ok()?;
            (entry.mod_revision, kind.encode(&repaired(&stored, &wanted)?, &managed))
        }
    };
    Some(Write { key: kind.key(object.namespace, &object.name), revision, value })
}

/// `None` if nothing is missing, or the object is protected.
fn repaired(stored: &Value, wanted: &Value) -> Option<Value> {
    if entry(stored, "metadata.annotations", AUTOUPDATE) == Some("false") {
        return None;
    }
    let mut object = stored.clone();
    for path in ["metadata.labels", "metadata.annotations"] {
        for (key, value) in map(wanted, path).into_iter().flatten() {
            ensure(&mut object, path)?.entry(key).or_insert_with(|| value.clone());
        }
    }
    if stored["roleRef"] != wanted["roleRef"] {
        // The subjects were meant to have the other role.
        object["roleRef"] = wanted["roleRef"].clone();
        object.as_object_mut()?.remove("subjects");
    }
    add(&mut object, "subjects", items(wanted, "subjects"));
    if let Some(aggregation) = at(wanted, "aggregationRule") {
        let field = "clusterRoleSelectors";
        add(&mut object["aggregationRule"], field, items(aggregation, field));
    } else {
        object.as_object_mut()?.remove("aggregationRule");
        let missing = uncovered(&Rule::of_role(stored), &Rule::of_role(wanted));
        add(&mut object, "rules", &missing.iter().map(Rule::to_json).collect::<Vec<_>>());
    }
    (object != *stored).then_some(object)
}

fn add(parent: &mut Value, field: &str, wanted: &[Value]) {
    let present = items(parent, field);
    let missing = wanted.iter().filter(|item| !present.contains(item));
    let all: Vec<Value> = present.iter().chain(missing).cloned().collect();
    if !all.is_empty() {
        parent[field] = all.into();
    }
}

fn transaction(writes: &[Write]) -> Txn {
    let mut txn = Txn::default();
    for Write { key, revision, value } in writes {
        txn.compare.push(Compare {
            range: KeyRange::single(key.clone()),
            result: CompareResult::Equal,
            target: CompareTarget::ModRevision(*revision),
        });
        let (key, value) = (key.clone(), value.clone());
        txn.success.push(RequestOp::Put(PutRequest { key, value, ..PutRequest::default() }));
    }
    txn
}
