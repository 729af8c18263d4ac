//! Admission of connections, as the operation CONNECT on their options.

use apiserver_core::admission::Operation;
use apiserver_core::registry::{Scope, Write, WriteOptions};
use apiserver_core::request::ResourcePath;
use apiserver_core::state::State;
use objects::Identity;
use resources::Status;
use serde_json::{Value, json};

/// Returns the options as webhooks and policies have left them.
pub async fn admit(
    state: &State,
    path: &ResourcePath,
    identity: &Identity,
    mut options: Value,
    warnings: &mut Vec<String>,
) -> Result<Value, Status> {
    let kind = state.registry.kind("", "v1", &path.plural).ok_or_else(Status::no_such_resource)?;
    let scope = Scope {
        kind: &kind,
        asked: &kind,
        namespace: &path.namespace,
        name: &path.name,
        subresource: &path.subresource,
        identity,
        manager: "",
        options: &WriteOptions::default(),
        origin: Default::default(),
    };
    state
        .registry
        .admit(Write::new(&scope, Operation::Connect), Some(&mut options), warnings)
        .await?;
    Ok(options)
}

/// A proxy relays the path as the client wrote it, so a change to it is refused.
pub async fn admit_proxy(
    state: &State,
    path: &ResourcePath,
    identity: &Identity,
    warnings: &mut Vec<String>,
) -> Result<(), Status> {
    let kind = match path.plural.as_str() {
        "pods" => "PodProxyOptions",
        "services" => "ServiceProxyOptions",
        _ => "NodeProxyOptions",
    };
    let rest = format!("/{}", path.rest.join("/"));
    let options = json!({"apiVersion": "v1", "kind": kind, "path": rest});
    if admit(state, path, identity, options, warnings).await?["path"] != rest {
        return Err(Status::internal("admission cannot change the path of a proxied request"));
    }
    Ok(())
}
