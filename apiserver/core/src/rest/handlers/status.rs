//! Subresources that are the object itself, of which a write changes only a part: `/status` and
//! `/approval`.

use resources::resource::Verb;

use super::{ANY, Route};
use crate::registry::Endpoint;
use crate::rest::list::get;
use crate::rest::write::{patch_at, update_at};

pub const ROUTES: &[Route] = &[
    Route::new(ANY, "status", Verb::Get, |call, kind, _| Box::pin(get(call, kind))),
    Route::new(ANY, "status", Verb::Update, |call, kind, warnings| {
        Box::pin(update_at(call, kind, Endpoint::Status, warnings))
    }),
    Route::new(ANY, "status", Verb::Patch, |call, kind, warnings| {
        Box::pin(patch_at(call, kind, Endpoint::Status, warnings))
    }),
    Route::new(ANY, "approval", Verb::Get, |call, kind, _| Box::pin(get(call, kind))),
    Route::new(ANY, "approval", Verb::Update, |call, kind, warnings| {
        Box::pin(update_at(call, kind, Endpoint::Approval, warnings))
    }),
    Route::new(ANY, "approval", Verb::Patch, |call, kind, warnings| {
        Box::pin(patch_at(call, kind, Endpoint::Approval, warnings))
    }),
];
