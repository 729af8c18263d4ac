//! Call of the admission plug-ins from the registry.

use api::Status;
use api::resource::fields::text;
use serde_json::Value;

pub use crate::admission::Operation;
use crate::admission::{self, Lister, Request};

use super::core::Registry;
use super::scope::Scope;

/// Lister over the caches. Writes wait for the caches first (see [`Registry::catch_up`]), so
/// everything that was acknowledged to a client is in them.
struct Cached<'a>(&'a Registry);

impl Lister for Cached<'_> {
    fn get(&self, group: &str, plural: &str, namespace: &str, name: &str) -> Option<Value> {
        let kind = self.0.resource(group, plural)?;
        let entry = kind.cache.get(&kind.suffix(namespace, name))?;
        entry.object()
    }

    fn list(&self, group: &str, plural: &str) -> Vec<Value> {
        let Some(kind) = self.0.resource(group, plural) else { return Vec::new() };
        let objects = kind.cache.snapshot(0).objects;
        objects.values().filter_map(|entry| entry.object()).collect()
    }
}

/// Runs the admission plug-ins on one write; `object` is changed in place.
pub fn run(
    registry: &Registry,
    scope: &Scope<'_>,
    operation: Operation,
    object: Option<&mut Value>,
    old: Option<&Value>,
    warnings: &mut Vec<String>,
) -> Result<(), Status> {
    let given = object.as_deref().map(|object| text(object, "metadata.name").to_owned());
    let name =
        if scope.name.is_empty() { given.unwrap_or_default() } else { scope.name.to_owned() };
    let mut request = Request {
        operation,
        resource: &scope.kind.row,
        subresource: scope.subresource,
        namespace: scope.namespace,
        name: &name,
        identity: scope.identity,
        authorizer: &*registry.authorizer,
        dry_run: scope.options.dry_run,
        object,
        old,
        warnings: Vec::new(),
    };
    warnings.extend(admission::run(&mut request, &Cached(registry))?);
    Ok(())
}
