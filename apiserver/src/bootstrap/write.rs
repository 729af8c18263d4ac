//! The server's own writes of objects.

use apiserver_core::registry::own_write::{identity, modify_at, scope};
use apiserver_core::registry::{Endpoint, Kind, Registry, WriteOptions};
use objects::fields::text;
use resources::Status;
use serde_json::Value;

use super::BootstrapError;

/// Policy for an object that exists already.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Existing {
    Keep,
    Replace,
}

/// Creates an object unless it exists. One that exists is replaced if `existing` says so.
pub async fn ensure(
    registry: &Registry,
    group: &str,
    plural: &str,
    object: Value,
    existing: Existing,
) -> Result<(), BootstrapError> {
    let kind = registry
        .resource(group, plural)
        .ok_or_else(|| BootstrapError::NoResource(plural.to_owned()))?;
    let (namespace, name) = (text(&object, "metadata.namespace"), text(&object, "metadata.name"));
    let key = kind.suffix(namespace, name);
    // What cannot be read is logged by the cache, and no reason not to start.
    if kind.cache.is_unreadable(&key)
        || existing == Existing::Keep && kind.cache.get(&key).is_some()
    {
        return Ok(());
    }
    let (identity, options) = (identity(), WriteOptions::default());
    let scope = scope(&kind, (namespace, name), "", &identity, &options);
    let mut warnings = Vec::new();
    let created = registry.create(&scope, object.clone(), &mut warnings).await;
    let outcome = match created {
        Err(status) if status.code == 409 && existing == Existing::Replace => registry
            .replace(&scope, Endpoint::Main, &mut warnings, &mut |_| Ok(object.clone()))
            .await
            .map(|_| ()),
        Err(status) if status.code == 409 => Ok(()),
        Err(status) => Err(status),
        Ok(_) => Ok(()),
    };
    let name = name.to_owned();
    outcome.map_err(|status| BootstrapError::Create { kind: plural.to_owned(), name, status })
}

/// Replaces the conditions in the status of a cluster-scoped object. One that is gone is no error.
pub async fn set_conditions(
    registry: &Registry,
    kind: &Kind,
    name: &str,
    conditions: &Value,
) -> Result<(), Status> {
    let replace = |object: &mut Value| object["status"]["conditions"] = conditions.clone();
    modify_at(registry, kind, ("", name), Endpoint::Status, &replace).await
}
