//! Writes of the definitions controller, which go past the rules for clients.

use std::sync::Arc;

use apiserver_core::registry::own_write::{identity, scope, unless_gone};
use apiserver_core::registry::{Endpoint, Kind, Registry, WriteOptions};
use resources::Status;
use serde_json::Value;

pub const GROUP: &str = "apiextensions.k8s.io";
pub const PLURAL: &str = "customresourcedefinitions";

/// Changes a definition; a missing one is no error. `change` gets the stored object and returns `None`
/// to leave it as it is.
pub async fn change(
    registry: &Arc<Registry>,
    kind: &Kind,
    name: &str,
    change: impl Fn(&Value) -> Option<Value> + Send,
) -> Result<(), Status> {
    let (identity, options) = (identity(), WriteOptions::default());
    let scope = scope(kind, ("", name), "status", &identity, &options);
    let mut warnings = Vec::new();
    let written = registry
        .modify(&scope, Endpoint::Internal, &mut warnings, &mut move |object, _| {
            Ok(change(object).unwrap_or_else(|| object.clone()))
        })
        .await;
    unless_gone(written.map(drop))
}
