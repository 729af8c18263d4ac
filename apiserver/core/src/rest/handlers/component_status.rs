//! `componentstatuses`: the health of the store, the scheduler and the controller manager.
//!
//! Upstream probes fixed ports of its own host. Here a component is healthy while it runs in this
//! process or renews its Lease.

use std::sync::Arc;

use bytes::Bytes;
use objects::fields::{number, text};
use objects::object::encode;
use resources::Status;
use resources::resource::Verb;
use resources::resource::age::unix_seconds;
use serde_json::{Value, json};

use super::Route;
use crate::cache::Entry;
use crate::call::Call;
use crate::registry::Kind;
use crate::response::Reply;
use crate::rest::list::{object_response, page_response};
use crate::rest::read::Page;
use crate::state::State;

/// The store's name in this list, as upstream.
const STORE: &str = "etcd-0";
const NAMES: [&str; 3] = ["controller-manager", STORE, "scheduler"];

const RESOURCE: (&str, &str) = ("", "componentstatuses");

pub const ROUTES: &[Route] = &[
    Route::new(RESOURCE, "", Verb::Get, |call, kind, _| Box::pin(get(call, kind))),
    Route::new(RESOURCE, "", Verb::List, |call, kind, _| Box::pin(list(call, kind))),
];

async fn get(call: &Call, kind: &Kind) -> Reply {
    let (form, name) = (call.accept().form(true)?, call.path.name.as_str());
    if !NAMES.contains(&name) {
        return Err(Status::not_found(kind.target(name)));
    }
    let (value, revision) = probe(&call.state, name).await;
    object_response(call, kind, 200, (&value, revision), form).await
}

async fn list(call: &Call, kind: &Arc<Kind>) -> Reply {
    let output = call.accept().output(true)?;
    let mut entries = Vec::new();
    for name in NAMES {
        let (value, revision) = probe(&call.state, name).await;
        let entry = Entry::read(&kind.row, &value, revision);
        entries.push(Arc::new(entry.map_err(|error| Status::internal(error.to_string()))?));
    }
    let revision = call.state.registry.reflector.revision();
    page_response(call, kind, Page { entries, revision, next: None, remaining: None }, output).await
}

/// The encoded object and its revision.
async fn probe(state: &State, name: &str) -> (Bytes, i64) {
    let fault = match name {
        // Its revision takes a quorum.
        STORE => state.registry.storage.revision().await.err().map(|status| status.message),
        _ => absence(state, &format!("kube-{name}")),
    };
    let condition = match fault {
        None => json!({"type": "Healthy", "status": "True", "message": "ok"}),
        Some(error) => json!({"type": "Healthy", "status": "False", "error": error}),
    };
    let object = json!({"apiVersion": "v1", "kind": "ComponentStatus", "metadata": {"name": name},
        "conditions": [condition]});
    (encode(&object).into(), state.registry.reflector.revision())
}

fn absence(state: &State, program: &str) -> Option<String> {
    if let Some(own) = (state.parts)().into_iter().find(|part| part.name == program) {
        return own.down;
    }
    let lease = state.registry.cached("coordination.k8s.io", "leases", "kube-system", program);
    let lease = match lease {
        Ok(lease) => lease.unwrap_or_default(),
        Err(damaged) => return Some(damaged.to_string()),
    };
    let now = jiff::Timestamp::now().as_second();
    (!is_held(&lease, now)).then(|| format!("nobody holds the Lease kube-system/{program}"))
}

fn is_held(lease: &Value, now: i64) -> bool {
    let renewed = unix_seconds(text(lease, "spec.renewTime"));
    !text(lease, "spec.holderIdentity").is_empty()
        && renewed
            .is_some_and(|renewed| now - renewed <= number(lease, "spec.leaseDurationSeconds"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_counts_until_it_expires() {
        let lease = json!({"spec": {"holderIdentity": "a", "leaseDurationSeconds": 15,
            "renewTime": "1970-01-01T00:01:00.000000Z"}});
        assert!(is_held(&lease, 75) && !is_held(&lease, 76) && !is_held(&Value::Null, 0));
    }
}
