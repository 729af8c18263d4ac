//! Bindings of pods to nodes: `pods/binding`, and the older resource `bindings`.

use api::Status;
use api::resource::Verb;
use api::resource::fields::text;
use axum::body::Body;
use http::Response;

use super::Route;
use super::body::envelope;
use crate::registry::subresources::bind;
use crate::registry::{Endpoint, Kind, Scope, WriteOptions};
use crate::rest::Call;
use crate::rest::respond::value_response;

pub const ROUTES: &[Route] = &[
    Route::new(("", "pods"), "binding", Verb::Create, |call, pods, _| {
        Box::pin(post_binding(call, pods, Some(&call.path.name)))
    }),
    Route::new(("", "bindings"), "", Verb::Create, |call, _, _| Box::pin(post_bindings(call))),
];

/// `bindings` are not stored.
async fn post_bindings(call: &Call) -> Result<Response<Body>, Status> {
    if call.path.namespace.is_empty() {
        return Err(Status::method_not_allowed());
    }
    let pods = call.state.registry.kind("", "v1", "pods").ok_or_else(Status::no_such_resource)?;
    post_binding(call, &pods, None).await
}

/// `pod` is the name in the URL; a Binding posted to `/bindings` has the pod's name itself.
async fn post_binding(
    call: &Call,
    pods: &Kind,
    pod: Option<&str>,
) -> Result<Response<Body>, Status> {
    let options = WriteOptions::parse(&call.query, "CreateOptions")?;
    let binding = envelope(call, "", "v1", "Binding")?;
    let named = text(&binding, "metadata.name");
    let pod = pod.unwrap_or(named);
    if !named.is_empty() && named != pod {
        return Err(Status::bad_request("name in URL does not match name in Binding object"));
    }
    if pod.is_empty() {
        return Err(Status::bad_request("the Binding names no pod"));
    }
    let registry = &call.state.registry;
    let scope = Scope { name: pod, ..call.scope(pods, &options) };
    let mut warnings = Vec::new();
    let now = registry.sources.now();
    registry
        .modify(&scope, Endpoint::Internal, &mut warnings, &mut |object, _| {
            let mut object = object.clone();
            bind(&mut object, &binding, now)?;
            Ok(object)
        })
        .await?;
    Ok(value_response(201, &Status::success(201, None)))
}
