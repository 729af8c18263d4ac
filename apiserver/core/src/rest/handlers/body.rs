//! Bodies of another kind than the resource's own, and the stored object behind them.

use axum::body::Body;
use http::Response;
use objects::fields::text;
use resources::Status;
use serde_json::{Value, json};

use crate::admission::Operation;
use crate::cache::read_value;
use crate::call::Call;
use crate::registry::{
    Kind, Scope, Write, WriteOptions, Written, cannot_be_handled, check_envelope, report,
};
use crate::response::value_response;

/// The body as an object of another group (Scale, Binding, Eviction).
pub fn envelope(call: &Call, group: &str, version: &str, kind: &str) -> Result<Value, Status> {
    let object = call
        .any_object(kind)?
        .ok_or_else(|| Status::bad_request(format!("the body is empty; a {kind} is expected")))?;
    check_envelope(group, version, kind, &object)?;
    Ok(object)
}

/// The same with types checked, unknown fields reported and defaults set.
pub fn typed(
    call: &Call,
    (group, version, kind): (&str, &str, &str),
    options: &WriteOptions,
    warnings: &mut Vec<String>,
) -> Result<Value, Status> {
    let mut object = envelope(call, group, version, kind)?;
    let schema =
        objects::schema::lookup(group, version, kind).ok_or_else(Status::no_such_resource)?;
    let refuse = |fault: &str| cannot_be_handled(kind, version, fault);
    schema.check_types(&object).map_err(|error| refuse(&error.to_string()))?;
    let unknown = schema.unknown_fields(&object).into_iter();
    let unknown = unknown.map(|path| format!("unknown field \"{path}\"")).collect();
    report(unknown, options.field_validation, warnings, refuse)?;
    schema.prune(&mut object);
    schema.default(&mut object);
    Ok(object)
}

/// Admits the create of a body that is not stored: a Binding, an Eviction, a TokenRequest.
pub async fn admit(
    call: &Call,
    scope: &Scope<'_>,
    (group, kind): (&str, &str),
    body: &mut Value,
    warnings: &mut Vec<String>,
) -> Result<(), Status> {
    if let Some(schema) = objects::schema::lookup(group, "v1", kind) {
        schema
            .check_types(body)
            .map_err(|fault| cannot_be_handled(kind, "v1", &fault.to_string()))?;
    }
    body["apiVersion"] = format!("{group}/v1").trim_start_matches('/').into();
    body["kind"] = kind.into();
    match_namespace(body, scope.namespace)?;
    if text(body, "metadata.name").is_empty() {
        body["metadata"]["name"] = scope.name.into();
    }
    call.state.registry.admit(Write::new(scope, Operation::Create), Some(body), warnings).await
}

/// The body of a review: an object that is answered and not stored.
pub fn question(call: &Call, kind: &Kind, warnings: &mut Vec<String>) -> Result<Value, Status> {
    if kind.row.namespaced && call.path.namespace.is_empty() {
        return Err(Status::method_not_allowed());
    }
    // A review has no table.
    call.accept().form(false)?;
    let options = WriteOptions::parse(&call.query, "CreateOptions")?;
    call.object(kind, &options, warnings)
}

/// The review with its answer.
pub fn answered(mut review: Value, status: Value) -> Response<Body> {
    if !review["metadata"].is_object() {
        review["metadata"] = json!({});
    }
    review["status"] = status;
    value_response(201, &review)
}

/// The namespace of a body must be that of the URL; if missing, it is set.
pub fn match_namespace(object: &mut Value, namespace: &str) -> Result<(), Status> {
    match text(object, "metadata.namespace") {
        "" => {
            object["metadata"]["namespace"] = namespace.into();
            Ok(())
        }
        sent if sent == namespace => Ok(()),
        _ => Err(Status::bad_request(
            "the namespace of the provided object does not match the namespace sent on the request",
        )),
    }
}

/// The stored object with its resourceVersion.
pub async fn current(call: &Call, kind: &Kind) -> Result<Value, Status> {
    let kv = call.state.registry.stored(kind, &call.path.namespace, &call.path.name).await?;
    let stored = Written { value: read_value(&kv)?, revision: kv.mod_revision, created: false };
    with_version(call, kind, &stored).await
}

pub async fn with_version(call: &Call, kind: &Kind, written: &Written) -> Result<Value, Status> {
    let (mut object, _) = call.state.registry.decode(kind, &written.value).await?;
    object["metadata"]["resourceVersion"] = written.revision.to_string().into();
    Ok(object)
}
