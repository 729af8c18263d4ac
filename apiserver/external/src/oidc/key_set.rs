//! The keys of a provider. They are fetched for its first token, so a provider that is down, or runs in
//! this cluster, does not hold up the start.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use axum::BoxError;
use certs::jwt::Jws;
use certs::{ServerTrust, client_config_trusting};
use http::header::{ACCEPT, USER_AGENT};
use http::{HeaderMap, HeaderValue, Uri};
use http_client::{Client, Connector, Get, Proxy, Redirects, Versions, read_up_to};
use objects::fields::{items, text};
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::configuration::Issuer;
use crate::config_file::file::require;
use crate::outbound::connector;

/// Least time between two fetches: anybody can send a token with an unknown key.
const MIN_INTERVAL: Duration = Duration::from_secs(5);
/// Age at which the keys are fetched again, so that withdrawn ones end.
const MAX_AGE: Duration = Duration::from_secs(3600);
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// Size of an issuer's document. With a larger one, no keys are loaded.
const MAX_DOCUMENT_BYTES: usize = 1 << 20;

pub struct KeySet {
    pub issuer: String,
    discovery: Uri,
    connector: Connector,
    /// The time of the last attempt, and the last document that arrived.
    known: ArcSwapOption<(Instant, Value)>,
    fetching: Mutex<()>,
}

fn https(field: &str, url: &str) -> Result<Uri, String> {
    let parsed = url.parse::<Uri>().ok().filter(|url| url.scheme_str() == Some("https"));
    parsed.ok_or_else(|| format!("{field}: {url:?} is no https URL"))
}

impl KeySet {
    pub fn new(issuer: &Issuer) -> Result<Self, String> {
        https("issuer.url", &issuer.url)?;
        let usual =
            format!("{}/.well-known/openid-configuration", issuer.url.trim_end_matches('/'));
        let discovery =
            if issuer.discovery_url.is_empty() { &usual } else { &issuer.discovery_url };
        let trust = match &*issuer.certificate_authority {
            "" => ServerTrust::System,
            pem if pem.contains("BEGIN CERTIFICATE") => ServerTrust::Pem(pem),
            _ => return Err("issuer.certificateAuthority: PEM is expected".to_owned()),
        };
        let tls = client_config_trusting(trust, None)
            .map_err(|error| format!("issuer.certificateAuthority: {error}"))?;
        Ok(Self {
            issuer: issuer.url.clone(),
            discovery: https("issuer.discoveryURL", discovery)?,
            connector: connector(Proxy::PublicHosts).tls(&tls, Versions::Http1),
            known: ArcSwapOption::empty(),
            fetching: Mutex::default(),
        })
    }

    pub async fn has_signed(&self, token: &Jws<'_, Value>) -> bool {
        let check = || {
            let known = self.known.load_full().filter(|known| known.0.elapsed() < MAX_AGE);
            let keys = known.as_ref().map_or(&[][..], |known| items(&known.1, "keys"));
            keys.iter().any(|key| token.is_verified_by_jwk(key))
        };
        if check() {
            return true;
        }
        self.refresh().await;
        check()
    }

    /// After a failure the former keys stay in use.
    async fn refresh(&self) {
        let _alone = self.fetching.lock().await;
        let known = self.known.load_full();
        if known.as_ref().is_some_and(|known| known.0.elapsed() < MIN_INTERVAL) {
            return;
        }
        let fetched =
            timeout(FETCH_TIMEOUT, self.fetch()).await.unwrap_or_else(|late| Err(late.into()));
        let keys = fetched.unwrap_or_else(|error| {
            let error = base::error::chain(&*error);
            tracing::warn!(
                issuer = self.issuer,
                error,
                "cannot fetch the keys of an OIDC provider"
            );
            known.map(|known| known.1.clone()).unwrap_or_default()
        });
        self.known.store(Some(Arc::new((Instant::now(), keys))));
    }

    async fn fetch(&self) -> Result<Value, BoxError> {
        let discovery = self.get(&self.discovery).await?;
        let issuer = text(&discovery, "issuer");
        require(issuer == self.issuer, &format!("it calls itself {issuer:?}"))?;
        self.get(&https("jwks_uri", text(&discovery, "jwks_uri"))?).await
    }

    async fn get(&self, url: &Uri) -> Result<Value, BoxError> {
        let headers = HeaderMap::from_iter([
            (ACCEPT, HeaderValue::from_static("application/json, */*")),
            (USER_AGENT, HeaderValue::from_static("kube-apiserver")),
        ]);
        let client: Client = Client::new(self.connector.clone());
        let mut get = Get::new(url.clone(), headers, Redirects::Secure);
        let response = loop {
            // As in Go, the body of a redirect is not read: it may not end in an orderly way.
            let response = client.send(get.request()).await?;
            if !get.follow(&response)? {
                break response;
            }
            // Not even on loopback: whoever serves the keys can be any user.
            https("redirect", &get.url.to_string())?;
        };
        require(response.status().is_success(), &format!("{url}: {}", response.status()))?;
        let body = read_up_to(response.into_body(), MAX_DOCUMENT_BYTES + 1).await?;
        if body.len() > MAX_DOCUMENT_BYTES {
            return Err(http_client::Error::TooLarge(MAX_DOCUMENT_BYTES).into());
        }
        Ok(serde_json::from_slice(&body)?)
    }
}
