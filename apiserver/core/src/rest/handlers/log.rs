//! `pods/log`.

use resources::resource::Verb;

use super::Route;
use crate::logs;

pub const ROUTES: &[Route] = &[Route::new(("", "pods"), "log", Verb::Get, |call, kind, _| {
    Box::pin(logs::serve(call, kind))
})];
