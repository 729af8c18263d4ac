//! `namespaces/finalize`.

use resources::resource::Verb;

use super::Route;
use crate::registry::Endpoint;
use crate::rest::write::update_at;

pub const ROUTES: &[Route] =
    &[Route::new(("", "namespaces"), "finalize", Verb::Update, |call, kind, warnings| {
        Box::pin(update_at(call, kind, Endpoint::Subresource, warnings))
    })];
