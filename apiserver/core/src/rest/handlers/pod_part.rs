//! `pods/ephemeralcontainers` and `pods/resize`: the pod itself, of which a write changes only a part.

use resources::resource::Verb;

use super::{Handler, Route};
use crate::registry::Endpoint;
use crate::rest::list::get;
use crate::rest::write::{patch_at, update_at};

const PODS: (&str, &str) = ("", "pods");
const DEBUGGING: &str = "ephemeralcontainers";

pub const ROUTES: &[Route] = &[
    Route::new(PODS, "resize", Verb::Get, GET),
    Route::new(PODS, "resize", Verb::Update, UPDATE),
    Route::new(PODS, "resize", Verb::Patch, PATCH),
    Route::new(PODS, DEBUGGING, Verb::Get, GET),
    Route::new(PODS, DEBUGGING, Verb::Update, UPDATE),
    Route::new(PODS, DEBUGGING, Verb::Patch, PATCH),
];

const GET: Handler = |call, kind, _| Box::pin(get(call, kind));
const UPDATE: Handler =
    |call, kind, warnings| Box::pin(update_at(call, kind, Endpoint::Subresource, warnings));
const PATCH: Handler =
    |call, kind, warnings| Box::pin(patch_at(call, kind, Endpoint::Subresource, warnings));
