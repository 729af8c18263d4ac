//! The resources that may have objects in a namespace, so that its deletion need not list all others
//! ([design](../../../../docs/design/apiserver.md#the-watch-cache)).
//!
//! The inventory is a group of its own, which is in no discovery document. Its items have the form of discovery's
//! `APIResourceList`.

use bytes::Bytes;
use http::Method;
use resources::Status;
use resources::resource::{Resource, Verb};
use serde_json::{Value, json};

use super::read::wait_for_latest;
use crate::call::Call;
use crate::registry::Kind;
use crate::response::{Reply, value_response};

pub const GROUP: &str = "inventory.coracle.io";

/// The verbs that a namespace's deletion uses.
const VERBS: [(Verb, &str); 3] =
    [(Verb::Delete, "delete"), (Verb::DeleteCollection, "deletecollection"), (Verb::List, "list")];

pub async fn serve(call: &Call) -> Reply {
    let path = &call.path;
    let is_of_namespace = !path.namespace.is_empty() && path.name.is_empty();
    if path.version != "v1" || path.plural != "resources" || !is_of_namespace {
        return Err(Status::no_such_resource());
    }
    if call.method != Method::GET || call.watches() {
        return Err(Status::method_not_allowed());
    }
    let registry = &call.state.registry;
    wait_for_latest(registry).await?;
    registry.wait_for_new_resources().await?;
    let served = registry.served();
    let prefix = Bytes::from(format!("{}/", path.namespace));
    let occupied = served.rows().iter().filter(|row| row.namespaced).filter(|row| {
        let kind = served.kind(&row.group, &row.version, &row.plural);
        kind.is_none_or(|kind| may_have_objects(kind, &prefix))
    });
    let mut items: Vec<Value> = occupied.map(|row| resource_list(row)).collect();
    // Only their own servers know the objects of aggregated APIs.
    for remote in served.remotes().values() {
        if let Some(offer) = &remote.offer {
            let version = format!("{}/{}", remote.group, remote.version);
            items.push(json!({"groupVersion": version, "resources": offer.discovery["resources"]}));
        }
    }
    let api_version = format!("{GROUP}/v1");
    Ok(value_response(
        200,
        &json!({"apiVersion": api_version, "kind": "Inventory", "items": items}),
    ))
}

fn may_have_objects(kind: &Kind, prefix: &Bytes) -> bool {
    let objects = kind.cache.snapshot(0).objects;
    let first = objects.range(prefix.clone()..).next();
    // A retired cache lacks the newest objects.
    first.is_some_and(|(key, _)| key.starts_with(prefix)) || kind.cache.is_retired()
}

fn resource_list(row: &Resource) -> Value {
    let supported = VERBS.iter().filter(|(verb, _)| row.verbs.contains(verb));
    let verbs: Vec<&str> = supported.map(|(_, name)| *name).collect();
    let resource =
        json!({"name": row.plural, "kind": row.kind, "namespaced": true, "verbs": verbs});
    json!({"groupVersion": row.api_version(), "resources": [resource]})
}
