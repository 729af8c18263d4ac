//! Projected files that are fetched for one pod and grow old: tokens, trust bundles, certificates.

use std::collections::HashMap;

use kube::Client;
use objects::view::view;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::pod_certificate::{self, Pending};
use super::setup::Error;
use super::spec::{Projection, TokenSource};
use super::trust_bundle;
use crate::pod::time::Time;
use crate::pod::types::Pod;
use crate::rest;

/// Age at which a token is replaced, however long it is valid; as upstream.
const MAX_TOKEN_AGE_SECONDS: i64 = 24 * 3600;
/// Shortest time between two requests for one source, whatever the apiserver's clock says.
const MIN_AGE_SECONDS: i64 = 10;

/// Volume name, and index among its sources.
pub type Place = (String, usize);

/// The files of one source.
#[derive(Clone)]
pub struct Issue {
    /// Paths and contents.
    pub files: Vec<(String, String)>,
    pub user: Option<u32>,
    pub refresh_at: Time,
}

impl std::fmt::Debug for Issue {
    /// Tokens and keys are never printed.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Issue").finish_non_exhaustive()
    }
}

#[derive(Default)]
pub struct Issued {
    pub current: HashMap<Place, Issue>,
    requests: HashMap<Place, Option<Pending>>,
}

impl Issued {
    pub fn refresh_at(&self) -> Option<Time> {
        self.current.values().map(|issue| issue.refresh_at.0).min().map(Time)
    }

    /// Makes every source due. It keeps its files until it has new ones.
    pub fn expire(&mut self) {
        self.current.values_mut().for_each(|issue| issue.refresh_at = Time(0));
    }

    /// Fetches what is missing or old. A source that fails keeps its files, and does not hold up others.
    pub async fn refresh(&mut self, client: &Client, pod: &Pod, now: Time) -> Result<(), Error> {
        let mut outcome = Ok(());
        for volume in pod.spec.used_volumes() {
            let Some(projected) = &volume.projected else { continue };
            for (index, source) in projected.sources.iter().enumerate() {
                let place = (volume.name.clone(), index);
                if self.current.get(&place).is_some_and(|issue| issue.refresh_at.0 > now.0) {
                    continue;
                }
                match self.fetch(client, pod, &place, source, now).await {
                    Some(Ok(mut issue)) => {
                        issue.refresh_at.0 = issue.refresh_at.0.max(now.0 + MIN_AGE_SECONDS);
                        self.current.insert(place, issue);
                    }
                    Some(Err(reason)) => outcome = Err(Error { volume: place.0, reason }),
                    None => {}
                }
            }
        }
        outcome
    }

    async fn fetch(
        &mut self,
        client: &Client,
        pod: &Pod,
        place: &Place,
        source: &Projection,
        now: Time,
    ) -> Option<Result<Issue, String>> {
        if let Some(source) = &source.service_account_token {
            return Some(token(client, pod, source, now).await);
        }
        if let Some(source) = &source.cluster_trust_bundle {
            return Some(trust_bundle::fetch(client, source, now).await);
        }
        let source = source.pod_certificate.as_ref()?;
        let pending = self.requests.entry(place.clone()).or_default();
        Some(pod_certificate::fetch(client, pod, source, pending).await)
    }
}

pub(crate) fn account_path(pod: &Pod) -> String {
    let account = pod.spec.service_account_name.as_deref().unwrap_or("default");
    format!("/api/v1/namespaces/{}/serviceaccounts/{account}", pod.namespace())
}

#[view("authentication.v1.TokenRequest")]
#[derive(Default, Deserialize)]
pub struct TokenRequest {
    pub spec: TokenSpec,
    pub status: Token,
}

#[view("authentication.v1.TokenRequestSpec")]
#[derive(Default, Deserialize)]
pub struct TokenSpec {
    pub expiration_seconds: i64,
}

#[view("authentication.v1.TokenRequestStatus", omit_empty)]
#[derive(Clone, PartialEq, Default, Deserialize, Serialize)]
pub struct Token {
    pub token: String,
    pub expiration_timestamp: String,
}

/// The answered TokenRequest for a token that is bound to the pod.
pub(crate) async fn request_token(
    client: &Client,
    pod: &Pod,
    audience: &str,
    seconds: Option<i64>,
) -> Result<TokenRequest, String> {
    let audience = Some(audience).filter(|audience| !audience.is_empty());
    let request = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {
        "audiences": audience.as_slice(),
        "expirationSeconds": seconds,
        "boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": pod.name(), "uid": pod.uid()},
    }});
    let answer = rest::create(client, &format!("{}/token", account_path(pod)), &request).await;
    answer.map_err(|error| format!("failed to fetch token: {}", rest::message(error)))
}

async fn token(
    client: &Client,
    pod: &Pod,
    source: &TokenSource,
    now: Time,
) -> Result<Issue, String> {
    let answer = request_token(client, pod, &source.audience, source.expiration_seconds).await?;
    let seconds = answer.spec.expiration_seconds;
    Ok(Issue {
        files: vec![(source.path.clone(), answer.status.token)],
        user: source.user,
        refresh_at: Time(now.0 + (seconds / 5 * 4).clamp(0, MAX_TOKEN_AGE_SECONDS)),
    })
}
