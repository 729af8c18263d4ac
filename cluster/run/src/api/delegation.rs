//! Tokens and rights on the secure port, which the API server reviews. Its answers are not cached:
//! scrapes are further apart than upstream keeps them.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use client::https::Kubeconfig;
use kube::Client;
use kube::api::{PostParams, Request};
use objects::Identity;
use resources::Status;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

/// Reviews at a time: strangers must not flood the API in this component's name.
const MAX_REVIEWS: usize = 2;
const REVIEW_TIMEOUT: Duration = Duration::from_secs(30);
const OPEN_PATHS: &str = "/healthz,/readyz,/livez";
const ANONYMOUS: &str = "system:anonymous";

#[derive(Debug, clap::Args)]
pub struct Delegation {
    /// Kubeconfig for TokenReviews [default: tokens are anonymous]
    #[arg(long, value_name = "FILE")]
    authentication_kubeconfig: Option<PathBuf>,
    /// Kubeconfig for SubjectAccessReviews [default: only system:masters has access]
    #[arg(long, value_name = "FILE")]
    authorization_kubeconfig: Option<PathBuf>,
    /// Paths that anybody may read; one that ends in `*` is a prefix
    #[arg(
        long,
        value_name = "LIST",
        default_value = OPEN_PATHS,
        value_delimiter = ','
    )]
    authorization_always_allow_paths: Vec<String>,
}

pub struct Guard {
    pub authenticator: Option<Client>,
    authorizer: Option<Client>,
    open_paths: Vec<String>,
    reviews: Semaphore,
}

impl Delegation {
    pub fn guard(self, program: &'static str) -> anyhow::Result<Guard> {
        let client = |path: Option<PathBuf>| {
            path.map(|path| Kubeconfig::read(&path)?.client(program)).transpose()
        };
        Ok(Guard {
            authenticator: client(self.authentication_kubeconfig)
                .context("--authentication-kubeconfig")?,
            authorizer: client(self.authorization_kubeconfig)
                .context("--authorization-kubeconfig")?,
            open_paths: self.authorization_always_allow_paths,
            reviews: Semaphore::new(MAX_REVIEWS),
        })
    }
}

impl Guard {
    /// For a component in the process of its API server.
    pub fn within(api: Client) -> Self {
        Self {
            authenticator: Some(api.clone()),
            authorizer: Some(api),
            open_paths: OPEN_PATHS.split(',').map(str::to_owned).collect(),
            reviews: Semaphore::new(MAX_REVIEWS),
        }
    }

    pub async fn check(&self, request: &Parts) -> Result<(), Status> {
        let path = request.uri.path();
        let covers = |open: &String| {
            open.strip_suffix('*').map_or(open == path, |prefix| path.starts_with(prefix))
        };
        if self.open_paths.iter().any(covers) {
            return Ok(());
        }
        self.authorize(self.authenticate(request).await?, request).await
    }

    /// As [`Guard::check`], but no path is open, and a request without credentials is refused.
    pub async fn check_user(&self, request: &Parts) -> Result<(), Status> {
        let user = self.authenticate(request).await?;
        if user.user == ANONYMOUS {
            return Err(Status::unauthorized());
        }
        self.authorize(user, request).await
    }

    async fn authorize(&self, user: Identity, request: &Parts) -> Result<(), Status> {
        let (path, verb) = (request.uri.path(), request.method.as_str().to_lowercase());
        let mut is_allowed = user.is_in("system:masters");
        if !is_allowed && let Some(client) = &self.authorizer {
            let spec = json!({
                "user": user.user, "uid": user.uid, "groups": user.groups, "extra": user.extra,
                "nonResourceAttributes": {"path": path, "verb": verb},
            });
            is_allowed = self.review(client, "authorization", "SubjectAccessReview", spec).await?["allowed"]
                == true;
        }
        let refusal =
            || Status::forbidden_path(&format!("User {:?} cannot {verb} path {path:?}", user.user));
        is_allowed.then_some(()).ok_or_else(refusal)
    }

    /// The listener has put the user of a certificate or a front proxy among the extensions.
    async fn authenticate(&self, request: &Parts) -> Result<Identity, Status> {
        if let Some(user) = request.extensions.get::<Identity>() {
            return Ok(user.clone());
        }
        let header = request
            .headers
            .get(AUTHORIZATION)
            .and_then(|value| value.to_str().ok()?.split_once(' '));
        let bearer = header.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        let Some(((_, token), client)) = bearer.zip(self.authenticator.as_ref()) else {
            return Ok(Identity::new(ANONYMOUS, &["system:unauthenticated"]));
        };
        let status =
            self.review(client, "authentication", "TokenReview", json!({"token": token})).await?;
        match status["authenticated"] == true {
            true => Ok(apiserver::access::read_user(&status["user"], "username")),
            false => Err(Status::unauthorized()),
        }
    }

    /// The `status` of a review.
    async fn review(
        &self,
        client: &Client,
        group: &str,
        kind: &str,
        spec: Value,
    ) -> Result<Value, Status> {
        let version = format!("{group}.k8s.io/v1");
        let body = json!({"apiVersion": version, "kind": kind, "spec": spec}).to_string();
        let ask = async {
            let _turn = self.reviews.acquire().await;
            let request = Request::new(format!("/apis/{version}/{}s", kind.to_lowercase()));
            anyhow::Ok(
                client
                    .request::<Value>(request.create(&PostParams::default(), body.into())?)
                    .await?,
            )
        };
        match tokio::time::timeout(REVIEW_TIMEOUT, ask)
            .await
            .unwrap_or_else(|late| Err(late.into()))
        {
            Ok(answer) => Ok(answer["status"].clone()),
            Err(error) => {
                tracing::warn!(%error, "a {kind} failed; check --{group}-kubeconfig");
                Err(Status::internal(format!("the {kind} failed")))
            }
        }
    }
}
