//! HTTP request dispatch to the endpoints.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::StatusCode;
use serde::de::DeserializeOwned;

use super::answer::{Failure, Success};
use super::app::App;
use super::body;
use super::endpoints::{self, Endpoint};
use super::listener::ClientName;
use crate::json::Document;
use crate::log;

pub(super) const PREFIX: &str = "/api/v1/cfssl/";

/// Maximum size of a body: a bundle request with key and chain has some kilobytes.
const MAX_BODY: usize = 1024 * 1024;

/// Input of an endpoint.
#[derive(Debug)]
pub(super) struct Call {
    pub query: BTreeMap<String, String>,
    pub body: Bytes,
}

impl Call {
    /// The body as JSON with Go's semantics.
    pub fn document(&self) -> Result<Document, Failure> {
        Ok(Document::parse("request", self.text("the request is not text")?.into_owned())?)
    }

    /// Deserializes the body; `what` is the beginning of the error message.
    pub fn json<T: DeserializeOwned>(&self, what: &str) -> Result<T, Failure> {
        serde_json::from_str(&self.text(what)?).map_err(|error| Failure::invalid(what, error))
    }

    /// The body as text. Clients post files, which may have a byte-order mark or be UTF-16.
    fn text(&self, what: &str) -> Result<Cow<'_, str>, Failure> {
        base::textfile::decode(&self.body).map_err(|error| Failure::invalid(what, error))
    }
}

/// Pattern of the common names of accepted client certificates (`-mutual-tls-cn`).
pub(super) type ClientNames = Option<regex::Regex>;

struct Served {
    app: App,
    endpoints: Vec<&'static Endpoint>,
    client_names: ClientNames,
}

/// Serves the endpoints whose prerequisites `app` has, except those in `disabled`. Logs the reason for
/// each disabled endpoint.
pub(super) fn router(app: App, disabled: &[String], client_names: ClientNames) -> Router {
    let is_served = |endpoint: &&'static Endpoint| {
        let name = endpoint.name;
        if disabled.iter().any(|disabled| disabled == name) {
            log::info!("endpoint '{name}' is explicitly disabled");
            return false;
        }
        match (endpoint.needs)(&app) {
            Ok(()) => log::info!("endpoint '{name}' is enabled"),
            Err(missing) => {
                log::warning!("endpoint '{name}' is disabled: {missing}");
                return false;
            }
        }
        true
    };
    let endpoints = endpoints::ALL.iter().filter(is_served).collect();
    Router::new().fallback(serve).with_state(Arc::new(Served { app, endpoints, client_names }))
}

async fn serve(State(served): State<Arc<Served>>, request: Request) -> Response {
    let peer = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|info| info.0);
    let (method, path) = (request.method().clone(), request.uri().path().to_owned());
    let response = answer(&served, request).await;
    let status = response.status().as_u16();
    let peer = peer.map_or_else(|| "-".to_owned(), |peer| peer.to_string());
    log::info!("{peer} - \"{method} {path}\" {status}");
    response
}

async fn answer(served: &Arc<Served>, request: Request) -> Response {
    if let Some(refusal) = refuse(served, &request) {
        return refusal;
    }
    let (parts, body) = request.into_parts();
    let name = parts.uri.path().strip_prefix(PREFIX);
    let found = name.and_then(|name| served.endpoints.iter().find(|known| known.name == name));
    let Some(endpoint) = found else {
        return (StatusCode::NOT_FOUND, "404 page not found\n").into_response();
    };
    if parts.method != endpoint.method {
        return Failure::method_not_allowed(&parts.method).into_response();
    }
    let call = match body::read(body, MAX_BODY).await {
        Ok(body) => Call { query: query(parts.uri.query().unwrap_or_default()), body },
        Err(error) => return Failure::from(error).into_response(),
    };
    // Runs in its own task, so that it completes and is recorded even if the client disconnects.
    let (served, handle) = (Arc::clone(served), endpoint.handle);
    match base::task::spawn_for_result(async move { handle(&served.app, call).await }).await {
        Ok(answer) => respond(answer),
        Err(_) => Failure::internal("the request was interrupted").into_response(),
    }
}

fn respond(answer: Result<Success, Failure>) -> Response {
    match answer {
        Ok(success) => success.into_response(),
        Err(failure) => {
            log::warning!("request refused: {failure}");
            failure.into_response()
        }
    }
}

/// The error response for a client whose certificate's common name is not accepted.
fn refuse(served: &Served, request: &Request) -> Option<Response> {
    let accepted = served.client_names.as_ref()?;
    let name = request.extensions().get::<ClientName>().and_then(|name| name.0.as_deref());
    if name.is_some_and(|name| accepted.is_match(name)) {
        return None;
    }
    let name = name.unwrap_or_default();
    log::warning!("Rejected client cert CN \"{name}\" does not match regex {accepted}");
    Some((StatusCode::FORBIDDEN, "Invalid CN\n").into_response())
}

fn query(text: &str) -> BTreeMap<String, String> {
    let decode = |text: &str| {
        let spaced = text.replace('+', " ");
        percent_encoding::percent_decode_str(&spaced).decode_utf8_lossy().into_owned()
    };
    let pairs = text.split('&').filter(|pair| !pair.is_empty());
    pairs
        .map(|pair| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            (decode(name), decode(value))
        })
        .collect()
}
