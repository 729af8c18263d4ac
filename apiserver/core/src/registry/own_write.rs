//! Writes in the server's own name.

use objects::Identity;
use resources::Status;
use serde_json::Value;

use super::{DeleteOptions, Endpoint, Kind, Origin, Registry, Scope, WriteOptions};

/// Field manager of the objects that the server makes.
const MANAGER: &str = "kube-apiserver";

pub fn identity() -> Identity {
    Identity::new("system:apiserver", &["system:masters", "system:authenticated"])
}

pub fn scope<'a>(
    kind: &'a Kind,
    (namespace, name): (&'a str, &'a str),
    subresource: &'a str,
    identity: &'a Identity,
    options: &'a WriteOptions,
) -> Scope<'a> {
    let origin = Origin { client: MANAGER, ..Origin::default() };
    Scope {
        asked: kind,
        kind,
        namespace,
        name,
        subresource,
        identity,
        manager: MANAGER,
        options,
        origin,
    }
}

/// Changes an object or its status. One that is gone is no error.
pub async fn modify_at(
    registry: &Registry,
    kind: &Kind,
    place: (&str, &str),
    endpoint: Endpoint,
    edit: &(dyn Fn(&mut Value) + Sync),
) -> Result<(), Status> {
    let (identity, options) = (identity(), WriteOptions::default());
    let subresource = if endpoint == Endpoint::Status { "status" } else { "" };
    let scope = scope(kind, place, subresource, &identity, &options);
    let mut change = |object: &Value, _: &mut Vec<String>| {
        let mut object = object.clone();
        edit(&mut object);
        Ok(object)
    };
    let written = registry.modify(&scope, endpoint, &mut Vec::new(), &mut change).await;
    unless_gone(written.map(|_| ()))
}

/// Deletes a cluster-scoped object. One that is gone is no error.
pub async fn delete(registry: &Registry, kind: &Kind, name: &str) -> Result<(), Status> {
    let (identity, options) = (identity(), WriteOptions::default());
    let scope = scope(kind, ("", name), "", &identity, &options);
    let deleted = registry.delete(&scope, &DeleteOptions::default(), &mut Vec::new()).await;
    unless_gone(deleted.map(|_| ()))
}

pub fn unless_gone(outcome: Result<(), Status>) -> Result<(), Status> {
    match outcome {
        Err(status) if status.code == 404 => Ok(()),
        outcome => outcome,
    }
}
