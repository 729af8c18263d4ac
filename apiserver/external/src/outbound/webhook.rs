//! Client of a server that takes JSON by POST, with a pool of connections.

use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use http::{Request, Uri};
use http_client::{Client, Limits, Proxy, Versions};
use objects::fields::{at, text, text_or};
use rustls::ClientConfig;
use serde_json::Value;

use super::connection::trusting_bundle_as;
use super::{Error, ServicePort, ServiceResolver, connector, trusting_bundle};
use crate::webhook::users::WebhookUsers;

/// Largest response: a conversion returns whole lists.
const MAX_RESPONSE_BYTES: usize = 256 << 20;
/// Below that, a response may have these bytes and `RESPONSE_GROWTH` times those of its request.
const BASE_RESPONSE_BYTES: usize = 16 << 20;
const RESPONSE_GROWTH: usize = 4;
/// Length of a failed response that is quoted in the error.
const MAX_QUOTED_BYTES: usize = 1024;

pub struct Credentials {
    pub pair: Option<certs::Pair>,
    pub token: Option<String>,
}

pub struct Webhook {
    url: Uri,
    service: Option<ServicePort>,
    token: Option<String>,
    client: Client,
}

impl Webhook {
    /// A webhook at an http or https URL, with a bearer token if it wants one.
    pub fn at_url(url: &str, tls: Arc<ClientConfig>, token: Option<String>) -> Result<Self, Error> {
        let parsed = url
            .parse::<Uri>()
            .ok()
            .filter(|url| matches!(url.scheme_str(), Some("http" | "https")));
        let url = parsed.ok_or_else(|| Error::Url(url.to_owned()))?;
        Ok(Self { client: client(&url, Proxy::PublicHosts, &tls), url, service: None, token })
    }

    /// Reads a `WebhookClientConfig`.
    pub fn from_client_config(config: &Value) -> Result<Self, Error> {
        let tls = Arc::new(trusting_bundle(text(config, "caBundle"))?);
        let Some(reference) = at(config, "service") else {
            return Self::at_url(text(config, "url"), tls, None);
        };
        let service = ServicePort::from_reference(reference);
        let path = text_or(reference, "path", "/");
        let url = format!("https://{}:{}{path}", service.server_name(), service.port);
        let url = url.parse().map_err(|_| Error::Url(url))?;
        Ok(Self {
            client: client(&url, Proxy::Never, &tls),
            url,
            service: Some(service),
            token: None,
        })
    }

    /// The same, as the user for its host if there is one.
    pub fn authenticated(config: &Value, users: &WebhookUsers) -> Result<Self, Error> {
        let mut webhook = Self::from_client_config(config)?;
        let (host, port) =
            (webhook.url.host().unwrap_or_default(), webhook.url.port_u16().unwrap_or(443));
        if let Some(Credentials { pair, token }) = users.find(host, port) {
            let tls = trusting_bundle_as(text(config, "caBundle"), pair.as_ref())?;
            let proxy = if webhook.service.is_some() { Proxy::Never } else { Proxy::PublicHosts };
            webhook.client = client(&webhook.url, proxy, &tls);
            webhook.token.clone_from(token);
        }
        Ok(webhook)
    }

    /// Posts `body` and returns that of a successful response. A webhook at a URL needs no `resolver`.
    pub fn post<'a>(
        &'a self,
        resolver: Option<&'a dyn ServiceResolver>,
        body: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Bytes, Error>> {
        Box::pin(async move {
            let query = self.url.query().map(|query| format!("{query}&")).unwrap_or_default();
            let target =
                format!("{}?{query}timeout={}s", clean(self.url.path()), timeout.as_secs().max(1));
            let exchange =
                tokio::time::timeout(timeout, self.exchange(resolver, &target, body, timeout));
            exchange.await.unwrap_or(Err(Error::Timeout)).map_err(|error| match error {
                Error::Status { .. } => error,
                error => Error::Post {
                    url: format!("{}://{}{target}", self.scheme(), self.authority()),
                    source: Box::new(error),
                },
            })
        })
    }

    async fn exchange(
        &self,
        resolver: Option<&dyn ServiceResolver>,
        target: &str,
        body: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, Error> {
        let url = format!("{}://{}{target}", self.scheme(), self.server(resolver)?);
        let response_bytes =
            MAX_RESPONSE_BYTES.min(BASE_RESPONSE_BYTES + RESPONSE_GROWTH * body.len());
        let limits = Limits { timeout, response_bytes };
        let response = match self.client.fetch(self.request(&url, &body)?, limits).await {
            Err(http_client::Error::Stale(_)) => {
                self.client.fresh().fetch(self.request(&url, &body)?, limits).await?
            }
            response => response?,
        };
        let (status, body) = (response.status(), response.into_body());
        if !status.is_success() {
            let text = String::from_utf8_lossy(&body[..body.len().min(MAX_QUOTED_BYTES)]);
            return Err(Error::Status { code: status.as_u16(), text: text.trim().to_owned() });
        }
        Ok(body)
    }

    /// `host:port` to connect to.
    fn server(&self, resolver: Option<&dyn ServiceResolver>) -> Result<String, Error> {
        let Some(service) = &self.service else { return Ok(self.authority().to_owned()) };
        let resolver = resolver.ok_or_else(|| Error::NoService(service.name.clone()))?;
        resolver.webhook_authority(service)
    }

    fn request(&self, url: &str, body: &Bytes) -> Result<Request<Bytes>, Error> {
        let mut request = Request::post(url)
            .header(HOST, self.authority())
            .header(USER_AGENT, "kube-apiserver-admission")
            .header(ACCEPT, "application/json, */*")
            .header(CONTENT_TYPE, "application/json");
        if let Some(token) = &self.token {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        Ok(request.body(body.clone())?)
    }

    fn authority(&self) -> &str {
        self.url.authority().map_or("", |authority| authority.as_str())
    }

    fn scheme(&self) -> &str {
        self.url.scheme_str().unwrap_or_default()
    }
}

/// Whatever endpoint it connects to, the certificate must have the URL's host.
fn client(url: &Uri, proxy: Proxy, tls: &ClientConfig) -> Client {
    let name = url.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
    Client::new(connector(proxy).tls(tls, Versions::Http1).server_name(name))
}

/// A path as client-go sends it. Envtest registers `//validate`, which Go's servers would redirect.
fn clean(path: &str) -> String {
    let mut segments = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => drop(segments.pop()),
            segment => segments.push(segment),
        }
    }
    format!("/{}", segments.join("/"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn paths_are_cleaned() {
        let cleaned = ["", "//validate", "/a/./b/../c/", "/.."].map(super::clean);
        assert_eq!(cleaned, ["/", "/validate", "/a/c", "/"]);
    }
}
