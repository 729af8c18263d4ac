//! `componentstatuses`: the health of the store, the only component that the apiserver asks.

use std::sync::Arc;

use api::Status;
use api::object::encode;
use api::resource::Verb;
use axum::body::Body;
use http::Response;
use serde_json::{Value, json};
use store::KeyValue;

use super::Route;
use crate::cache::Entry;
use crate::negotiation::Form;
use crate::registry::Kind;
use crate::rest::list::{object_response, table_options};
use crate::rest::list_response::{ItemForm, list_body};
use crate::rest::read::Page;
use crate::rest::{Call, respond};
use crate::table_form;

/// The store's name in this list, as upstream.
const STORE: &str = "etcd-0";

const RESOURCE: (&str, &str) = ("", "componentstatuses");

pub const ROUTES: &[Route] = &[
    Route::new(RESOURCE, "", Verb::Get, |call, kind, _| Box::pin(get(call, kind))),
    Route::new(RESOURCE, "", Verb::List, |call, kind, _| Box::pin(list(call, kind))),
];

async fn get(call: &Call, kind: &Kind) -> Result<Response<Body>, Status> {
    let form = call.accept().form(true)?;
    if call.path.name != STORE {
        return Err(Status::not_found(kind.target(&call.path.name)));
    }
    object_response(call, kind, 200, &store(call).await, form).await
}

async fn list(call: &Call, kind: &Kind) -> Result<Response<Body>, Status> {
    let form = call.accept().form(true)?;
    let entry = Entry::read(&kind.row, &store(call).await)
        .map_err(|error| Status::internal(error.to_string()))?;
    let revision = call.state.registry.reflector.revision();
    let page = Page { entries: vec![Arc::new(entry)], revision, next: None, remaining: None };
    let body = match form {
        Form::Objects => list_body(&kind.row, page, ItemForm::Object),
        Form::Metadata { version } => list_body(&kind.row, page, ItemForm::Metadata { version }),
        Form::Table { version } => {
            table_form::list_body(&kind.row, page, version, table_options(call)?)
        }
    };
    Ok(respond::json_response(200, body))
}

/// Asks the store for its revision, which takes a quorum.
async fn store(call: &Call) -> KeyValue {
    let registry = &call.state.registry;
    let answer = registry.storage.revision().await;
    let object = status(answer.map_err(|status| status.message));
    KeyValue {
        value: encode(&object).into(),
        mod_revision: registry.reflector.revision(),
        ..KeyValue::default()
    }
}

fn status(answer: Result<i64, String>) -> Value {
    let condition = match answer {
        Ok(_) => json!({"type": "Healthy", "status": "True", "message": "ok"}),
        Err(error) => json!({"type": "Healthy", "status": "False", "error": error}),
    };
    json!({"apiVersion": "v1", "kind": "ComponentStatus", "metadata": {"name": STORE},
        "conditions": [condition]})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_that_does_not_answer_is_unhealthy() {
        assert_eq!(status(Ok(7))["conditions"][0]["status"], "True");
        assert_eq!(status(Err("no leader".to_owned()))["conditions"][0]["error"], "no leader");
    }
}
