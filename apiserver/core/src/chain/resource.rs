//! The handler of the routes of resources.

use axum::body::Body;
use axum::response::Response;
use base::task::BoxFuture;
use http::Request;

use super::dispatch::{Grant, no_route};
use super::intercepted;
use super::stages::RequestInfo;
use super::step::into_response;
use crate::call::Call;
use crate::request::Path;
use crate::response::Reply;
use crate::{auxiliary, rest};

/// Serves the resource that the request was authorized for. The route's parameters play no part, so the gate and the
/// handler cannot read a path differently.
pub fn serve_resource(request: Request<Body>) -> BoxFuture<'static, Response> {
    Box::pin(async { into_response(serve(request).await) })
}

async fn serve(mut request: Request<Body>) -> Reply {
    let Grant { info, query, user, impersonator, body } = Grant::take(&mut request)?;
    let Path::Resource(path) = &info.path else { return Ok(no_route(request.method())) };
    let state = &info.state;
    if auxiliary::is_connect(path) {
        return state.auxiliary.connect(state, path, &user, request).await;
    }
    let (mut parts, _) = request.into_parts();
    let call = Call {
        state: state.clone(),
        method: parts.method,
        verb: info.verb,
        path: path.clone(),
        query,
        headers: parts.headers,
        body,
        identity: user,
        impersonator,
        connection: parts.extensions.remove(),
        upgrade: parts.extensions.remove(),
    };
    let mut warnings = Warnings { texts: Vec::new(), info: &info };
    if state.interception.get().is_some() {
        return Box::pin(intercepted::serve(call, &mut warnings.texts)).await;
    }
    rest::serve(&call, &mut warnings.texts).await
}

/// Passes a handler's warnings to the chain when it is dropped, so that a request which runs out of time has them too.
struct Warnings<'a> {
    texts: Vec<String>,
    info: &'a RequestInfo,
}

impl Drop for Warnings<'_> {
    fn drop(&mut self) {
        if !self.texts.is_empty() {
            self.info.warnings.get_or_init(|| std::mem::take(&mut self.texts));
        }
    }
}
