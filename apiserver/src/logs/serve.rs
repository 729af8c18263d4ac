//! Handler of `pods/log`.

use std::time::Duration;

use apiserver_core::cache::read_value;
use apiserver_core::call::Call;
use apiserver_core::registry::{Kind, parse};
use apiserver_core::request::Query;
use apiserver_core::response::{Reply, typed_response};
use apiserver_core::websocket;
use apiserver_external::outbound::{self, Destination, relay};
use axum::body::Body;
use futures::StreamExt;
use futures::future::ready;
use http::{HeaderMap, Request, Response, StatusCode};
use http_body_util::{BodyExt, BodyStream, Limited};
use objects::fields::text;
use objects::validation::FieldError;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use resources::Status;
use resources::status::Reason;

use super::container::choose;

/// Time limit for the connection and the head of the response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum length of a kubelet's error text that is passed on, as upstream.
const MAX_ERROR_BYTES: usize = 10_000;

/// Options that are passed to the kubelet unchanged.
const PASSED_ON: [&str; 8] = [
    "follow",
    "previous",
    "sinceSeconds",
    "sinceTime",
    "timestamps",
    "tailLines",
    "limitBytes",
    "stream",
];

pub async fn serve(call: &Call, pods: &Kind) -> Reply {
    let registry = &call.state.registry;
    let (namespace, name) = (call.path.namespace.as_str(), call.path.name.as_str());
    let pod = parse(&pods.row, &read_value(&registry.stored(pods, namespace, name).await?)?)?;
    check_options(&call.query)?;
    let container = choose(&pod, call.query.get("container"))?;
    let node = text(&pod, "spec.nodeName");
    if node.is_empty() {
        // As upstream: nothing ran anywhere yet.
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::NO_CONTENT;
        return Ok(response);
    }
    let kubelet =
        call.state.kubelets.of(&call.state.registry.read_core("nodes", "", node).await?)?;
    let path = log_path(namespace, name, &container, &call.query);
    let response = get(&kubelet, &path).await?;
    let (head, body) = response.into_parts();
    if !head.status.is_success() {
        return Err(kubelet_refusal(head.status.as_u16(), body).await);
    }
    let stopping = call.state.stopping.clone();
    let stream = BodyStream::new(body).filter_map(|frame| async {
        match frame {
            Ok(frame) => frame.into_data().ok().map(Ok),
            Err(error) => Some(Err(error)),
        }
    });
    let stream = stream.take_until(stopping.cancelled_owned());
    if websocket::is_asked(&call.headers) {
        // A kubelet that breaks off ends the log, as upstream.
        let parts =
            stream.take_while(|part| ready(part.is_ok())).filter_map(|part| ready(part.ok()));
        return websocket::answer_bytes(call, parts);
    }
    Ok(typed_response(200, "text/plain", Body::from_stream(stream)))
}

fn check_options(query: &Query) -> Result<(), Status> {
    let refuse = |error| Err(Status::invalid("", "PodLogOptions", "", &[error]));
    for (name, least) in [("tailLines", 0), ("sinceSeconds", 1), ("limitBytes", 1)] {
        if query.integer(name)?.is_some_and(|value| value < least) {
            let bound = if least == 0 { "or equal to 0" } else { "0" };
            let detail = format!("must be greater than {bound}");
            return refuse(FieldError::invalid(name, query.get(name).unwrap_or_default(), detail));
        }
    }
    if query.has("sinceSeconds") && query.has("sinceTime") {
        let detail = "at most one of `sinceTime` or `sinceSeconds` may be specified";
        return refuse(FieldError::forbidden("sinceSeconds", detail));
    }
    Ok(())
}

async fn get(kubelet: &Destination, path: &str) -> Reply {
    let exchange =
        async { relay(kubelet, Request::get(path).body(Body::empty())?, HeaderMap::new()).await };
    let response = tokio::time::timeout(TIMEOUT, exchange).await;
    response.unwrap_or(Err(outbound::Error::Timeout)).map_err(|error| {
        Status::internal(format!("Get \"https://{}{path}\": {error}", kubelet.authority()))
    })
}

fn log_path(namespace: &str, pod: &str, container: &str, query: &Query) -> String {
    let mut path = format!("/containerLogs/{namespace}/{pod}/{container}");
    let mut separator = '?';
    for name in PASSED_ON {
        if let Some(value) = query.get(name) {
            path.push(separator);
            path.push_str(&format!("{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC)));
            separator = '&';
        }
    }
    path
}

/// A kubelet's error as a Status: its text, with a reason by its code.
pub async fn kubelet_refusal(code: u16, body: Body) -> Status {
    let text = match Limited::new(body, MAX_ERROR_BYTES).collect().await {
        Ok(collected) => String::from_utf8_lossy(&collected.to_bytes()).trim().to_owned(),
        Err(_) => "the kubelet's answer could not be read".to_owned(),
    };
    match code {
        400 => Status::bad_request(text),
        404 => Status::new(404, Reason::NotFound, text),
        500 => Status::internal(text),
        other => Status::new(
            other,
            Reason::Unknown,
            format!(
                "the server responded with the status code {other} but did not return more details: {text}"
            ),
        ),
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn options_are_passed_to_the_kubelet() {
        let query = Query::parse(Some(
            "container=c&follow=true&tailLines=5&sinceTime=2026-01-01T00:00:00Z&x=y",
        ));
        assert_eq!(
            log_path("ns", "p", "c", &query),
            "/containerLogs/ns/p/c?follow=true&sinceTime=2026%2D01%2D01T00%3A00%3A00Z&tailLines=5"
        );
        assert_eq!(check_options(&Query::parse(Some("tailLines=-1"))).unwrap_err().code, 422);
        assert_eq!(check_options(&Query::parse(Some("tailLines=0"))), Ok(()));
    }
}
