//! The survey on the API's port, for the users whom the API's authorizers allow it.

use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get};
use axum::{Json, Router};
use local::health::{PATH, Survey};
use run_process::control::Refusal;
use run_process::endpoint::HEALTH;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tower::ServiceExt;

const REVIEWS: &str = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
/// Surveys at a time. Each opens connections to other hosts.
const MAX_SURVEYS: usize = 8;
const MAX_ANSWER_BYTES: usize = 16 << 20;
const HIDDEN: &str = "the cause is shown only to users who may read all Secrets";

struct Access {
    api: Router,
    controls: Router,
    turns: Semaphore,
}

/// `controls` are the routes of the process, not yet mounted.
pub fn route(api: Router, controls: Router) -> MethodRouter {
    let access = Arc::new(Access { api, controls, turns: Semaphore::new(MAX_SURVEYS) });
    get(move |request: Request| async move {
        let (head, _) = request.into_parts();
        match access.answer(&head).await {
            Ok(survey) => Json(survey).into_response(),
            Err(refusal) => *refusal,
        }
    })
}

impl Access {
    async fn answer(&self, head: &Parts) -> Result<Survey, Box<Response>> {
        let right = json!({"nonResourceAttributes": {"verb": "get", "path": PATH}});
        if !self.allows(head, right).await? {
            let message = format!("a role with get on the non-resource URL {PATH} is needed");
            return Err(refuse(Refusal::new(403, "Forbidden", message)));
        }
        let busy =
            |_| refuse(Refusal::new(429, "TooManyRequests", "too many surveys run; try again"));
        let _turn = self.turns.try_acquire().map_err(busy)?;
        let target = format!("{HEALTH}?{}", head.uri.query().unwrap_or_default());
        let request = Request::get(target).body(Body::empty());
        let request = request.map_err(|error| refuse(Refusal::bad_request(error)))?;
        let mut survey: Survey = call(&self.controls, request).await?;
        // The cause of a fault may quote a Secret.
        let secrets = json!({"resourceAttributes": {"verb": "get", "resource": "secrets"}});
        if !causes(&mut survey).is_empty() && !self.allows(head, secrets).await? {
            causes(&mut survey).into_iter().for_each(|cause| HIDDEN.clone_into(cause));
        }
        Ok(survey)
    }

    /// Asks with the request's own credentials, so that the API authenticates, impersonates and audits as always.
    async fn allows(&self, head: &Parts, spec: Value) -> Result<bool, Box<Response>> {
        let review = json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview", "spec": spec});
        let mut head = head.clone();
        head.method = Method::POST;
        head.uri = Uri::from_static(REVIEWS);
        for name in [header::ACCEPT, header::ACCEPT_ENCODING, header::CONTENT_LENGTH] {
            head.headers.remove(name);
        }
        head.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        let request = Request::from_parts(head, Body::from(review.to_string()));
        let review: Value = call(&self.api, request).await?;
        Ok(review["status"]["allowed"] == true)
    }
}

fn causes(survey: &mut Survey) -> Vec<&mut String> {
    let mut all: Vec<_> =
        survey.probes.failed_orders.iter_mut().map(|order| &mut order.cause).collect();
    for server in &mut survey.servers {
        all.extend(server.faults.iter_mut().map(|fault| &mut fault.message));
        all.extend(server.parts.iter_mut().filter_map(|part| part.last_failure.as_mut()));
        all.extend(server.skipped.values_mut());
        all.extend(server.backups.failure.as_mut());
    }
    all
}

/// A refusal is passed on as it is.
async fn call<T: DeserializeOwned>(router: &Router, request: Request) -> Result<T, Box<Response>> {
    let Ok(response) = router.clone().oneshot(request).await;
    if !response.status().is_success() {
        return Err(Box::new(response));
    }
    let body = to_bytes(response.into_body(), MAX_ANSWER_BYTES).await.map_err(anyhow::Error::from);
    body.and_then(|body| Ok(serde_json::from_slice(&body)?)).map_err(|error| refuse(error.into()))
}

fn refuse(refusal: Refusal) -> Box<Response> {
    Box::new(refusal.into_response())
}
