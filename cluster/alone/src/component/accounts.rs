//! `--use-service-account-credentials`: each controller's requests carry a token of its own account.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use axum::http::header::{AUTHORIZATION, CONTENT_TYPE};
use axum::http::{HeaderValue, Request, Response, StatusCode};
use client::Connector;
use client::https::{Credentials, Kubeconfig};
use kube::Client;
use kube::client::Body;
use serde_json::{Value, json};
use tower::BoxError;

/// Within the shortest lifetime of a token, which is ten minutes.
const RENEWAL: Duration = Duration::from_secs(8 * 60);

const ACCOUNTS: &str = "/api/v1/namespaces/kube-system/serviceaccounts";

pub fn connector(kubeconfig: &Kubeconfig, program: &'static str) -> anyhow::Result<Connector> {
    let mut anonymous = kubeconfig.clone();
    anonymous.credentials = Credentials::Nobody;
    let (issuer, bare) = (kubeconfig.client(program)?, anonymous.client(program)?);
    let clients: Mutex<HashMap<String, Client>> = Mutex::default();
    Ok(Arc::new(move |identity: objects::Identity| {
        let Some(name) = identity.user.strip_prefix("system:serviceaccount:kube-system:") else {
            return issuer.clone();
        };
        let mut clients = clients.lock().unwrap_or_else(PoisonError::into_inner);
        let client = clients.entry(name.to_owned()).or_insert_with(|| {
            let account = Arc::new(Account {
                name: name.to_owned(),
                issuer: issuer.clone(),
                bare: bare.clone(),
                token: Default::default(),
            });
            Client::new(tower::service_fn(move |request| account.clone().send(request)), "default")
        });
        client.clone()
    }))
}

struct Account {
    name: String,
    issuer: Client,
    /// Without the client certificate, which would take precedence over the token.
    bare: Client,
    /// Locked during a renewal, so that concurrent requests share it.
    token: tokio::sync::Mutex<Option<(HeaderValue, Instant)>>,
}

impl Account {
    async fn send(self: Arc<Self>, mut request: Request<Body>) -> Result<Response<Body>, BoxError> {
        let bearer = self
            .bearer()
            .await
            .map_err(|error| format!("cannot get a token for {}: {error}", self.name))?;
        request.headers_mut().insert(AUTHORIZATION, bearer);
        let response = self.bare.send(request).await?;
        if response.status() == StatusCode::UNAUTHORIZED {
            *self.token.lock().await = None;
        }
        Ok(response)
    }

    async fn bearer(&self) -> anyhow::Result<HeaderValue> {
        let mut token = self.token.lock().await;
        if let Some((bearer, issued)) = &*token
            && issued.elapsed() < RENEWAL
        {
            return Ok(bearer.clone());
        }
        let name = &self.name;
        match self
            .post(
                ACCOUNTS,
                json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}}),
            )
            .await
        {
            Err(kube::Error::Api(status)) if status.is_already_exists() => {}
            result => drop(result?),
        }
        let request =
            json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}});
        let answer = self.post(&format!("{ACCOUNTS}/{name}/token"), request).await?;
        let secret = answer["status"]["token"].as_str().unwrap_or_default();
        let mut bearer = HeaderValue::try_from(format!("Bearer {secret}"))?;
        bearer.set_sensitive(true);
        *token = Some((bearer.clone(), Instant::now()));
        Ok(bearer)
    }

    async fn post(&self, path: &str, body: Value) -> kube::Result<Value> {
        let request = Request::post(path)
            .header(CONTENT_TYPE, "application/json")
            .body(body.to_string().into_bytes());
        self.issuer.request(request.map_err(kube::Error::HttpError)?).await
    }
}
