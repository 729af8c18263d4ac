//! The steps of the chain that only a server with an [`Interception`] has.

use axum::body::Body;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Method, Response};
use objects::decode::{Format, decode};
use objects::fields::text;
use resources::Status;
use serde_json::Value;

use crate::call::Call;
use crate::intercept::{self, Interception, Request, note};
use crate::negotiation::PatchType;
use crate::request::{Path, Query, target};
use crate::response::{PLAIN_TEXT, Reply, status_response};
use crate::rest;
use crate::state::State;

/// The request as far as its head tells it.
pub fn describe(verb: &str, uri_path: &str, path: &Path, query: &Query) -> Request {
    let request =
        Request { verb: verb.to_owned(), path: uri_path.to_owned(), ..Request::default() };
    let Path::Resource(path) = target(path, verb, query).into_owned() else { return request };
    Request {
        group: path.group,
        resource: path.plural,
        subresource: path.subresource,
        namespace: path.namespace,
        name: path.name,
        ..request
    }
}

/// Lets the injector hold the request back.
pub async fn admit(state: &State) {
    if let Some((Interception { injector, .. }, request)) = intercept::target() {
        state.stopping.run_until_cancelled(injector.admit(&request)).await;
    }
}

/// As [`rest::serve`], with the faults that the injector asks for.
pub async fn serve(mut call: Call, warnings: &mut Vec<String>) -> Reply {
    let Some((interception, mut request)) = intercept::target() else {
        return serve_noting(&call, warnings).await;
    };
    let injector = &interception.injector;
    complete(&mut request, &call);
    note(|exchange| exchange.request = request.clone());
    let before = call.state.stopping.run_until_cancelled(injector.before(&request)).await;
    let before = before.unwrap_or_default();
    if before.behind > 0 && request.may_be_stale {
        read_earlier(&mut call, &request, before.behind);
    }
    if let (None, Some(revision)) = (&before.refusal, intercept::stale_revision()) {
        interception.expiries().note_stale_list(&request.reader(), revision);
    }
    let injected = match before.refusal {
        Some(refusal) if refusal.code == 429 => return Ok(throttled(&refusal)),
        Some(refusal) => refusal,
        None => {
            let reply = serve_noting(&call, warnings).await;
            if !has_written() {
                return reply;
            }
            let Some(lost) = injector.stored(&request).await else { return reply };
            lost
        }
    };
    Err(injected)
}

/// Upstream's flow control answers in plain text, on which a client fails that expects a Status.
fn throttled(refusal: &Status) -> Response<Body> {
    let mut response =
        status_response(refusal).map(|_| Body::from(format!("{}\n", refusal.message)));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(PLAIN_TEXT));
    response
}

fn has_written() -> bool {
    note(|exchange| !exchange.writes.is_empty()).unwrap_or_default()
}

async fn serve_noting(call: &Call, warnings: &mut Vec<String>) -> Reply {
    let response = Box::pin(rest::serve(call, warnings)).await?;
    if response.status().is_success() && !has_written() && is_meant_to_change(call) {
        note(|exchange| exchange.changed_nothing = true);
    }
    Ok(response)
}

/// False for a POST, since reviews and tokens are created without a write.
fn is_meant_to_change(call: &Call) -> bool {
    match call.method {
        Method::PUT | Method::PATCH => call.query.get("dryRun").is_none(),
        Method::DELETE => call.delete_options().is_ok_and(|options| !options.dry_run),
        _ => false,
    }
}

/// Adds what the query and the body tell. A body that cannot be read tells nothing: the handler refuses it.
fn complete(request: &mut Request, call: &Call) {
    let object = || call.any_object("").ok().flatten().unwrap_or_default();
    match request.verb.as_str() {
        "list" | "watch" => {
            request.may_be_stale = oldest_accepted(&request.verb, &call.query).is_some()
        }
        "create" if request.name.is_empty() => {
            request.name = text(&object(), "metadata.name").to_owned();
        }
        "update" => request.has_precondition = names_version(&object()),
        "patch" => {
            let format = match PatchType::parse(call.content_type()) {
                Ok(PatchType::Apply) => Format::Yaml,
                Ok(PatchType::Json | PatchType::Merge | PatchType::Strategic) | Err(_) => {
                    Format::Json
                }
            };
            request.has_precondition =
                decode(format, &call.body).is_ok_and(|patch| names_version(&patch.object));
        }
        "delete" => {
            let options = call.delete_options();
            request.has_precondition =
                options.is_ok_and(|options| options.preconditions.resource_version.is_some());
        }
        _ => {}
    }
}

/// True if an object or a patch sets a resourceVersion. A JSON patch's `test` fails with 422, not with a conflict.
fn names_version(body: &Value) -> bool {
    match body.as_array() {
        Some(operations) => operations.iter().any(|operation| {
            operation["path"] == "/metadata/resourceVersion"
                && matches!(text(operation, "op"), "add" | "replace")
        }),
        None => !matches!(text(body, "metadata.resourceVersion"), "" | "0"),
    }
}

/// The oldest revision whose state a list, or the initial events of a watch, may show. `None` unless the client leaves
/// the choice to the server.
fn oldest_accepted(verb: &str, query: &Query) -> Option<i64> {
    let revision = query.get("resourceVersion")?.parse().ok()?;
    let is_open = match (verb, query.get("resourceVersionMatch")) {
        ("watch", None) => revision == 0,
        ("watch", Some(_)) => query.flag("sendInitialEvents"),
        // With a limit, the version is exact.
        (_, None) => revision == 0 || query.get("limit").is_none_or(|limit| limit == "0"),
        (_, Some(rule)) => rule == "NotOlderThan",
    };
    (is_open && query.get("continue").is_none()).then_some(revision)
}

/// Makes a read show the state before the resource's latest changes, as far as its client accepts that.
fn read_earlier(call: &mut Call, request: &Request, changes: usize) {
    let (registry, path) = (&call.state.registry, &call.path);
    let Some(kind) = registry.kind(&path.group, &path.version, &path.plural) else { return };
    let Some(oldest) = oldest_accepted(&request.verb, &call.query) else { return };
    let revision =
        kind.cache.revision_before(changes).max(registry.reflector.compacted()).max(oldest).max(1);
    intercept::set_stale_revision(revision);
    if request.verb == "watch" {
        return;
    }
    call.query.set("resourceVersion", &revision.to_string());
    call.query.set("resourceVersionMatch", "Exact");
    if oldest == 0 {
        // A list of any version ignores its limit.
        call.query.set("limit", "");
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_read_that_names_a_least_version_can_be_stale() {
        let streaming = "sendInitialEvents=true&resourceVersionMatch=NotOlderThan";
        for (verb, query, expected) in [
            ("list", "resourceVersion=0&limit=500", Some(0)),
            ("list", "resourceVersion=7", Some(7)),
            ("list", "resourceVersion=7&limit=500", None),
            ("list", "resourceVersion=7&resourceVersionMatch=Exact", None),
            ("list", "", None),
            ("watch", "resourceVersion=0", Some(0)),
            ("watch", "resourceVersion=7", None),
            ("watch", &format!("resourceVersion=7&{streaming}"), Some(7)),
            ("watch", streaming, None),
        ] {
            assert_eq!(
                oldest_accepted(verb, &Query::parse(Some(query))),
                expected,
                "{verb} {query}"
            );
        }
    }

    #[test]
    fn only_a_body_that_sets_a_version_can_conflict() {
        let operation = |op| json!([{"op": op, "path": "/metadata/resourceVersion", "value": "7"}]);
        for (body, expected) in [
            (json!({"metadata": {"resourceVersion": "7"}}), true),
            (json!({"metadata": {"resourceVersion": "0"}}), false),
            (json!({"spec": {}}), false),
            (operation("replace"), true),
            (operation("test"), false),
            (json!([7]), false),
            (Value::Null, false),
        ] {
            assert_eq!(names_version(&body), expected, "{body}");
        }
    }
}
