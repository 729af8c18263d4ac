//! `pods/ephemeralcontainers` and `pods/resize`: the pod itself, of which a write changes only a part.

use std::sync::Arc;

use axum::body::Body;
use http::{Method, Response};
use resources::Status;
use resources::resource::Verb;

use super::{Handler, Route};
use crate::call::Call;
use crate::registry::{Endpoint, Kind};
use crate::rest::list::get;
use crate::rest::write::{patch_at, update_at};

const PODS: (&str, &str) = ("", "pods");
const DEBUGGING: &str = "ephemeralcontainers";

pub const ROUTES: &[Route] = &[
    Route::new(PODS, "resize", Verb::Get, GET),
    Route::new(PODS, "resize", Verb::Update, WRITE),
    Route::new(PODS, "resize", Verb::Patch, WRITE),
    Route::new(PODS, DEBUGGING, Verb::Get, GET),
    Route::new(PODS, DEBUGGING, Verb::Update, WRITE),
    Route::new(PODS, DEBUGGING, Verb::Patch, WRITE),
];

const GET: Handler = |call, kind, _| Box::pin(get(call, kind));
const WRITE: Handler = |call, kind, warnings| Box::pin(write(call, kind, warnings));

async fn write(
    call: &Call,
    kind: &Arc<Kind>,
    warnings: &mut Vec<String>,
) -> Result<Response<Body>, Status> {
    match call.method {
        Method::PATCH => patch_at(call, kind, Endpoint::Subresource, warnings).await,
        _ => update_at(call, kind, Endpoint::Subresource, warnings).await,
    }
}
