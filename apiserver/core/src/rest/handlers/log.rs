//! `pods/log`.

use resources::resource::Verb;

use super::Route;

pub const ROUTES: &[Route] = &[Route::new(("", "pods"), "log", Verb::Get, |call, kind, _| {
    call.state.auxiliary.logs(call, kind)
})];
