//! Dispatch of connecting requests, and their relay.

use axum::body::Body;
use http::{HeaderMap, Request, Response};
use objects::Identity;

use super::admission::admit_proxy;
use super::{pod_streams, proxy};
use crate::outbound::{self, Destination};
use crate::request::ResourcePath;
use crate::response::{Reply, warnings};
use crate::state::State;
use crate::websocket;

/// True for a request whose body and response are relayed as they are, without a time limit.
pub fn is_connect(path: &ResourcePath) -> bool {
    let is_namespaced = match (path.plural.as_str(), path.subresource.as_str()) {
        ("pods", "exec" | "attach" | "portforward") | ("pods" | "services", "proxy") => true,
        ("nodes", "proxy") => false,
        _ => return false,
    };
    path.group.is_empty()
        && path.version == "v1"
        && !path.watch
        && is_namespaced != path.namespace.is_empty()
}

pub async fn serve(
    state: &State,
    path: &ResourcePath,
    identity: &Identity,
    request: Request<Body>,
) -> Reply {
    let mut warnings = Vec::new();
    let relayed = Box::pin(async {
        if path.subresource != "proxy" {
            return pod_streams::serve(state, path, identity, request, &mut warnings).await;
        }
        if path.plural == "nodes" && request.headers().contains_key(http::header::UPGRADE) {
            pod_streams::authorize_create(state, path, identity).await?;
        }
        admit_proxy(state, path, identity, &mut warnings).await?;
        proxy::serve(state, path, request).await
    });
    let mut response = relayed.await?;
    warnings::add(response.headers_mut(), &warnings);
    Ok(response)
}

pub(super) async fn relay(
    to: &Destination,
    target: &str,
    mut request: Request<Body>,
    trusted: HeaderMap,
) -> Result<Response<Body>, outbound::Error> {
    *request.uri_mut() = target.parse().map_err(|_| outbound::Error::Url(target.to_owned()))?;
    websocket::remove_bearer_protocol(request.headers_mut());
    outbound::relay(to, request, trusted).await
}
