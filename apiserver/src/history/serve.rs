//! Dispatch of the group's requests.

use apiserver_core::call::Call;
use apiserver_core::request::ResourcePath;
use apiserver_core::response::{Reply, json_response};
use futures::FutureExt;
use resources::Status;
use resources::status::Reason;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{list, purge, undo, volumes};

/// At the end of a rotation of keys, each server may compact the store once. A request whose reading is interrupted by
/// more compactions gets 503.
const ATTEMPTS: usize = 5;

/// A request reads the journal at one revision, which a rotation of keys, a purge or a full store may compact at any
/// time. It then begins again: an undo has written nothing by then, and a purge goes on where it has stopped.
pub async fn serve(call: &Call, warnings: &mut Vec<String>) -> Reply {
    let earlier_warnings = warnings.len();
    for _ in 0..ATTEMPTS {
        let reply = dispatch(call, warnings).boxed().await;
        if !reply.as_ref().is_err_and(|status| status.reason == Reason::Expired) {
            return reply;
        }
        warnings.truncate(earlier_warnings);
    }
    let message = "the store was compacted during each attempt to read the history; try again";
    Err(Status::unavailable(message).retry_after(1))
}

async fn dispatch(call: &Call, warnings: &mut Vec<String>) -> Reply {
    let ResourcePath { version, plural, namespace, name, subresource, .. } = &call.path;
    if version != "v1" || !subresource.is_empty() {
        return Err(Status::no_such_resource());
    }
    match (plural.as_str(), call.verb) {
        ("changes", "list") => respond(&list::list(call).await?),
        ("changes", "deletecollection") => respond(&purge::purge(call).await?),
        ("undos", "create") if name.is_empty() => {
            respond(&undo::undo(call, body(call)?, warnings).await?)
        }
        // Its objects may have any UID, so no role of one namespace grants it.
        ("restores", "create") if name.is_empty() && namespace.is_empty() => {
            respond(&undo::restore(call, warnings).await?)
        }
        ("volumes", "list") if namespace.is_empty() => respond(&volumes::list(call).await?),
        ("volumes", "delete") if namespace.is_empty() => respond(&volumes::purge(call).await?),
        ("changes" | "undos" | "restores" | "volumes", _) => Err(Status::method_not_allowed()),
        _ => Err(Status::no_such_resource()),
    }
}

pub(super) fn body<T: DeserializeOwned>(call: &Call) -> Result<T, Status> {
    if call.query.has("dryRun") {
        return Err(Status::bad_request(
            "for a dry run, leave out options.perform instead of dryRun",
        ));
    }
    serde_json::from_slice(&call.body)
        .map_err(|error| Status::bad_request(format!("cannot read the request's JSON: {error}")))
}

fn respond(body: &impl Serialize) -> Reply {
    let json = serde_json::to_vec(body).map_err(|error| Status::internal(error.to_string()))?;
    Ok(json_response(200, json))
}
