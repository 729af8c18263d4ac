//! The routes of a server in front of the API.
//!
//! They do not ask the API's authorizers: no role, and no `AlwaysAllow`, may lead to the authorities' keys.

use std::path::PathBuf;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::http::header::AUTHORIZATION;
use axum::http::{HeaderValue, Request, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use certs::cluster::leaves::MASTERS;
use client::https::SERVERS_HEADER;
use client::light::Secret;
use http_server::LogLimit;
use objects::Identity;
use serde_json::{Value, json};
use tower::ServiceExt;

use crate::bootstrap_token::Token as BootstrapToken;
use crate::membership::Membership;
use crate::protocol::{AUTHORITY, Authority, Keys, ROOT, Refused, SHARED_FILES, refused};
use crate::roster::catch_up;
use crate::token::{SERVER_FILE, Token, is_same};
use crate::{returning, rotation};

const MAX_BODY_BYTES: usize = 16 * 1024;
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

pub struct Routes {
    pub api: Router,
    pub data_dir: PathBuf,
    pub membership: Membership,
}

impl Routes {
    pub fn into_router(self) -> Router {
        let routes = Arc::new(self);
        Router::new().fallback(move |request: Request<Body>| routes.clone().answer(request))
    }

    async fn answer(self: Arc<Self>, request: Request<Body>) -> Response {
        let Some(route) = request.uri().path().strip_prefix(ROOT).map(str::to_owned) else {
            return self.pass_on(request).await;
        };
        match Box::pin(self.own(&route, request)).await {
            Ok(answer) => Json(answer).into_response(),
            Err(error) => {
                let code = error.downcast_ref::<Refused>().map_or(503, |refused| refused.code);
                let status = json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code, "message": format!("{error:#}")});
                (StatusCode::from_u16(code).unwrap_or(StatusCode::BAD_REQUEST), Json(status))
                    .into_response()
            }
        }
    }

    async fn pass_on(&self, request: Request<Body>) -> Response {
        let is_for_objects = request.uri().path().starts_with("/api");
        let asks = is_for_objects && request.headers().contains_key(SERVERS_HEADER);
        if is_for_objects {
            // Authorization and admission read caches: a namespace or a role that another server has
            // just acknowledged must be in them. Without a quorum, the API gives its own errors.
            catch_up(&*self.membership.roster.0).await;
        }
        let Ok(mut response) = self.api.clone().oneshot(request).await;
        if asks && response.status().is_success() {
            let all: Vec<String> =
                self.membership.serving.borrow().iter().map(ToString::to_string).collect();
            if let Ok(list) = HeaderValue::try_from(all.join(",")) {
                response.headers_mut().insert(SERVERS_HEADER, list);
            }
        }
        response
    }

    async fn own(&self, route: &str, request: Request<Body>) -> anyhow::Result<Value> {
        let (head, body) = request.into_parts();
        let is_admin = head.extensions.get::<Identity>().is_some_and(|user| user.is_in(MASTERS));
        match (head.method.as_str(), route.split_once('/').unwrap_or((route, ""))) {
            ("GET", ("authority", id)) => Ok(json!(self.authority(id).await?)),
            ("GET", ("keys", "")) => Ok(json!(self.keys(head.headers.get(AUTHORIZATION))?)),
            ("POST", ("certificate", "")) => {
                returning::certificate(&self.membership.admin, parse(body).await?).await
            }
            _ if !is_admin => {
                Err(refused(403, format!("a client certificate in {MASTERS} is needed")))
            }
            ("GET", ("servers", "")) => Ok(json!(self.membership.list().await?)),
            ("POST", ("servers", "")) => {
                let applicant = parse(body).await?;
                Ok(json!(self.membership.add(&applicant).await?))
            }
            ("PUT", ("token", "")) => {
                let replacement = parse(body).await?;
                rotation::accept(&self.data_dir, &replacement).map(|()| json!({}))
            }
            ("DELETE", ("servers", name)) => self.membership.remove(name).await.map(|()| json!({})),
            _ => Err(refused(404, "there is no such route")),
        }
    }

    /// Read for each request, so that a change of the file counts at once.
    fn server_token(&self) -> Option<Token> {
        // Strangers make these requests too.
        static LIMIT: LazyLock<LogLimit> = LazyLock::new(LogLimit::default);
        let token = Token::read(&self.data_dir.join(SERVER_FILE)).inspect_err(|error| {
            if LIMIT.allows(SERVER_FILE).is_some() {
                tracing::error!("no server can join or return through this one: {error:#}");
            }
        });
        token.ok().filter(|token| !token.has_expired(jiff::Timestamp::now()))
    }

    async fn authority(&self, id: &str) -> anyhow::Result<Authority> {
        let token = match BootstrapToken::id(id) {
            Some(id) => self.bootstrap_token(id).await?,
            None => self.server_token().filter(|token| is_same(&token.id(), id)),
        };
        let token = token.ok_or_else(|| refused(401, "it does not know this token, or the token has expired; a server's data directory has the files server-token and agent-token"))?;
        let pem = base::textfile::read(&self.data_dir.join("pki/ca.crt"))?;
        Ok(Authority { signature: token.sign(AUTHORITY, &pem), pem })
    }

    async fn bootstrap_token(&self, id: &str) -> anyhow::Result<Option<Token>> {
        let secrets = kube::Api::<Secret>::namespaced(self.membership.admin.clone(), "kube-system");
        let found = secrets.get_opt(&crate::bootstrap_token::name(id)).await?;
        let found = found.filter(|found| found.type_ == crate::bootstrap_token::TYPE);
        Ok(found.and_then(|found| {
            Token::parse(&format!("{id}.{}", crate::bootstrap_token::field(&found, "token-secret")))
                .ok()
        }))
    }

    fn keys(&self, authorization: Option<&HeaderValue>) -> anyhow::Result<Keys> {
        let bearer = authorization.and_then(|value| value.to_str().ok()?.strip_prefix("Bearer "));
        if !self.server_token().zip(bearer).is_some_and(|(own, given)| is_same(&own.secret, given))
        {
            return Err(refused(401, "the server token is needed"));
        }
        let pki = self.data_dir.join("pki");
        let present = SHARED_FILES.into_iter().filter(|name| pki.join(name).exists());
        tracing::info!("sending the cluster's keys to a holder of the server token");
        present.map(|name| Ok((name.to_owned(), base::textfile::read(&pki.join(name))?))).collect()
    }
}

async fn parse<T: serde::de::DeserializeOwned>(body: Body) -> anyhow::Result<T> {
    let body = tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, MAX_BODY_BYTES))
        .await
        .map_err(|_| refused(408, format!("the body did not arrive within {BODY_TIMEOUT:?}")))?
        .map_err(|error| refused(413, format!("{error}; the limit is {MAX_BODY_BYTES} bytes")))?;
    serde_json::from_slice(&body).map_err(|error| refused(400, error.to_string()))
}
