//! `pods/eviction`.

use objects::fields::text;
use resources::Status;
use resources::resource::Verb;
use serde_json::json;

use super::Route;
use super::body::admit;
use crate::call::Call;
use crate::registry::subresources::eviction_options;
use crate::registry::{Kind, WriteOptions, check_envelope};
use crate::response::{Reply, value_response};

pub const ROUTES: &[Route] =
    &[Route::new(("", "pods"), "eviction", Verb::Create, |call, kind, warnings| {
        Box::pin(post_eviction(call, kind, warnings))
    })];

async fn post_eviction(call: &Call, pods: &Kind, warnings: &mut Vec<String>) -> Reply {
    let mut eviction = call.any_object("Eviction")?.unwrap_or_else(|| json!({}));
    let version = match text(&eviction, "apiVersion") {
        "policy/v1beta1" => "v1beta1",
        _ => "v1",
    };
    check_envelope("policy", version, "Eviction", &eviction)?;
    let options = WriteOptions::parse(&call.query, "CreateOptions")?;
    let delete = eviction_options(&eviction, &call.path.name, &options)?;
    let options = WriteOptions { dry_run: delete.dry_run, ..options };
    let scope = call.scope(pods, &options);
    // NodeRestriction looks for the pod in the cache.
    call.state.registry.catch_up().await?;
    admit(call, &scope, ("policy", "Eviction"), &mut eviction, warnings).await?;
    // Admission may have changed the options.
    let delete = eviction_options(&eviction, &call.path.name, &options)?;
    call.state.registry.evict(&scope, &delete, warnings).await?;
    Ok(value_response(201, &Status::success(201, None)))
}
