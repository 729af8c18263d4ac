//! Authentication and authorization of the kubelet's server, by TokenReview and SubjectAccessReview.
//!
//! Administrators and the apiserver are let in by their certificates alone, also while the API is down.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http::header::AUTHORIZATION;
use http::{HeaderMap, Method, StatusCode};
use objects::Identity;
use objects::view::view;
use rustls::pki_types::CertificateDer;
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::sync::Semaphore;
use x509_parser::prelude::{FromDer, X509Certificate};

use super::{LiveNodes, Refusal};
use crate::kubelet::NodeHandle;
use crate::rest;

/// Common name of the apiserver's client certificate in kubeadm's PKI.
const APISERVER: &str = "kube-apiserver-kubelet-client";
const ADMINISTRATORS: [&str; 2] = ["system:masters", "kubeadm:cluster-admins"];

/// Time for which an answer of the API holds, and the number of answers that are kept.
const ANSWER_LIFETIME: Duration = Duration::from_secs(10);
const MAX_ANSWERS: usize = 1024;
/// Reviews at a time: strangers must not flood the API in the node's name.
const MAX_REVIEWS: usize = 8;
const REVIEW_TIMEOUT: Duration = Duration::from_secs(10);

#[view("authentication.v1.TokenReview", "authorization.v1.SubjectAccessReview")]
#[derive(Clone, Default, Deserialize)]
struct Review {
    status: Answer,
}

#[view("authentication.v1.TokenReviewStatus", "authorization.v1.SubjectAccessReviewStatus")]
#[derive(Clone, Default, Deserialize)]
struct Answer {
    authenticated: bool,
    user: User,
    allowed: bool,
}

#[view("authentication.v1.UserInfo")]
#[derive(Clone, Default, Deserialize)]
struct User {
    username: String,
    uid: Option<String>,
    groups: Vec<String>,
    extra: Option<BTreeMap<String, Vec<String>>>,
}

pub struct Access {
    nodes: LiveNodes,
    /// By the hash of the review, so that no token is kept.
    answers: Mutex<HashMap<[u8; 32], (Instant, Answer)>>,
    reviews: Semaphore,
}

/// The user is the subject's CN (the last one, as in Go), each O is a group. `None` without a CN.
pub fn identity_of(certificate: &CertificateDer<'_>) -> Option<Identity> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let subject = certificate.subject();
    let user = subject.iter_common_name().last()?.as_str().ok()?.to_owned();
    let groups = subject.iter_organization().filter_map(|name| name.as_str().ok());
    Some(Identity { user, groups: groups.map(str::to_owned).collect(), ..Identity::default() })
}

/// Middleware. The identity of a client certificate is among the request's extensions.
pub async fn guard(
    State(access): State<Arc<Access>>,
    request: Request,
    next: Next,
) -> Result<Response, Refusal> {
    let user = match request.extensions().get::<Identity>() {
        Some(caller)
            if caller.user == APISERVER
                || ADMINISTRATORS.iter().any(|group| caller.is_in(group)) =>
        {
            None
        }
        Some(caller) => {
            let groups = [&caller.groups[..], &["system:authenticated".to_owned()]].concat();
            Some(User { username: caller.user.clone(), groups, ..User::default() })
        }
        None => Some(access.authenticate(request.headers()).await?),
    };
    if let Some(user) = user {
        let (verb, subresources) = attributes(request.method(), request.uri().path());
        // The server answers for the pods of all its nodes, so the right is needed for each.
        let nodes = access.nodes.get();
        if nodes.iter().next().is_none() {
            return Err((StatusCode::FORBIDDEN, "Forbidden: no node can ask the API".to_owned()));
        }
        for node in nodes.iter() {
            access.authorize(node, &user, verb, subresources).await?;
        }
    }
    Ok(next.run(request).await)
}

impl Access {
    pub fn new(nodes: LiveNodes) -> Self {
        Self { nodes, answers: Mutex::default(), reviews: Semaphore::new(MAX_REVIEWS) }
    }

    async fn authenticate(&self, headers: &HeaderMap) -> Result<User, Refusal> {
        let header =
            headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
        let nodes = self.nodes.get();
        if let Some((_, token)) = header.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"))
            && !nodes.iter().any(|node| node.policy.refuses_tokens)
        {
            let node = nodes.addressed(headers)?;
            let status =
                self.review(node, "authentication", "TokenReview", json!({"token": token})).await?;
            if status.authenticated {
                return Ok(status.user);
            }
        }
        Err((StatusCode::UNAUTHORIZED, "Unauthorized".to_owned()))
    }

    async fn authorize(
        &self,
        node: &NodeHandle,
        user: &User,
        verb: &str,
        subresources: &[&str],
    ) -> Result<(), Refusal> {
        let name = &user.username;
        for subresource in subresources {
            let spec = json!({
                "user": name, "uid": user.uid, "groups": user.groups, "extra": user.extra,
                "resourceAttributes": {"verb": verb, "version": "v1", "resource": "nodes",
                    "subresource": subresource, "name": node.name},
            });
            if self.review(node, "authorization", "SubjectAccessReview", spec).await?.allowed {
                return Ok(());
            }
        }
        let list = subresources.join(" ");
        Err((
            StatusCode::FORBIDDEN,
            format!(
                "Forbidden (user={name}, verb={verb}, resource=nodes, subresource(s)=[{list}])"
            ),
        ))
    }

    /// The `status` of a review.
    async fn review(
        &self,
        node: &NodeHandle,
        group: &str,
        kind: &str,
        spec: Value,
    ) -> Result<Answer, Refusal> {
        let answers = || self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        let key: [u8; 32] = Sha256::digest(spec.to_string()).into();
        if let Some((_, status)) =
            answers().get(&key).filter(|(at, _)| at.elapsed() < ANSWER_LIFETIME)
        {
            return Ok(status.clone());
        }
        let path = format!("/apis/{group}.k8s.io/v1/{}s", kind.to_lowercase());
        let review =
            json!({"apiVersion": format!("{group}.k8s.io/v1"), "kind": kind, "spec": spec});
        let ask = async {
            let _turn = self.reviews.acquire().await;
            rest::create::<Review>(&node.client, &path, &review).await.map_err(rest::message)
        };
        let answer =
            tokio::time::timeout(REVIEW_TIMEOUT, ask).await.unwrap_or(Err("timed out".to_owned()));
        let answer = answer.map_err(|reason| {
            (StatusCode::INTERNAL_SERVER_ERROR, format!("{kind} failed: {reason}"))
        })?;
        let mut answers = answers();
        if answers.len() == MAX_ANSWERS {
            answers.clear();
        }
        answers.insert(key, (Instant::now(), answer.status.clone()));
        Ok(answer.status)
    }
}

/// The verb, and the subresources of the node of which one has to allow it.
fn attributes(method: &Method, path: &str) -> (&'static str, &'static [&'static str]) {
    let verb = match *method {
        Method::GET | Method::HEAD => "get",
        _ => "create",
    };
    match path.split('/').nth(1).unwrap_or_default() {
        // A WebSocket begins with GET, yet the right to read must not open a shell.
        "exec" | "attach" | "portForward" | "run" => ("create", &["proxy"]),
        "stats" => (verb, &["stats"]),
        "metrics" => (verb, &["metrics"]),
        "logs" => (verb, &["log"]),
        "pods" | "runningpods" => (verb, &["pods", "proxy"]),
        "healthz" => (verb, &["healthz", "proxy"]),
        "configz" => (verb, &["configz", "proxy"]),
        _ => (verb, &["proxy"]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rights_by_path() {
        for (path, verb, subresources) in [
            ("/exec/n/p/c", "create", &["proxy"][..]),
            ("/containerLogs/n/p/c", "get", &["proxy"]),
            ("/metrics/resource", "get", &["metrics"]),
            ("/logs/syslog", "get", &["log"]),
            ("/pods", "get", &["pods", "proxy"]),
        ] {
            assert_eq!(attributes(&Method::GET, path), (verb, subresources));
        }
    }
}
