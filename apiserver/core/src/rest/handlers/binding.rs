//! Bindings of pods to nodes: `pods/binding`, and the older resource `bindings`.

use objects::fields::text;
use resources::Status;
use resources::resource::Verb;

use super::Route;
use super::body::{admit, envelope};
use crate::call::Call;
use crate::registry::subresources::bind;
use crate::registry::{Endpoint, Kind, Scope, WriteOptions};
use crate::response::{Reply, value_response};

pub const ROUTES: &[Route] = &[
    Route::new(("", "pods"), "binding", Verb::Create, |call, kind, warnings| {
        Box::pin(post_binding(call, kind, warnings))
    }),
    Route::new(("", "bindings"), "", Verb::Create, |call, kind, warnings| {
        Box::pin(post_binding(call, kind, warnings))
    }),
];

/// A Binding posted to `/bindings` has the pod's name itself, and is not stored.
async fn post_binding(call: &Call, asked: &Kind, warnings: &mut Vec<String>) -> Reply {
    if call.path.namespace.is_empty() {
        return Err(Status::method_not_allowed());
    }
    let options = WriteOptions::parse(&call.query, "CreateOptions")?;
    let mut binding = envelope(call, "", "v1", "Binding")?;
    let named = text(&binding, "metadata.name").to_owned();
    let pod = if call.path.name.is_empty() { named.as_str() } else { &call.path.name };
    if !named.is_empty() && named != pod {
        return Err(Status::bad_request("name in URL does not match name in Binding object"));
    }
    if pod.is_empty() {
        return Err(Status::bad_request("the Binding names no pod"));
    }
    let registry = &call.state.registry;
    admit(call, &call.scope(asked, &options), ("", "Binding"), &mut binding, warnings).await?;
    let pods = registry.kind("", "v1", "pods").ok_or_else(Status::no_such_resource)?;
    let scope = Scope { name: pod, ..call.scope(&pods, &options) };
    let now = registry.sources.now();
    registry
        .modify(&scope, Endpoint::Internal, warnings, &mut |object, _| {
            let mut object = object.clone();
            bind(&mut object, &binding, now)?;
            Ok(object)
        })
        .await?;
    Ok(value_response(201, &Status::success(201, None)))
}
