//! Client of a server that takes JSON by POST, with a pool of connections.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use http::{Request, Uri};
use hyper::client::conn::http1::SendRequest;
use objects::fields::{at, text, text_or};
use rustls::ClientConfig;
use serde_json::Value;

use super::connection::trusting_bundle_as;
use super::{Destination, Error, ServicePort, Tls, trusting_bundle};
use crate::registry::Registry;
use crate::webhook::users::WebhookUsers;

/// Idle connections kept per webhook.
const MAX_IDLE: usize = 32;
/// Largest response: a conversion returns whole lists.
const MAX_RESPONSE_BYTES: usize = 256 << 20;
/// Length of a failed response that is quoted in the error.
const MAX_QUOTED_BYTES: usize = 1024;

pub struct Credentials {
    pub pair: Option<certs::Pair>,
    pub token: Option<String>,
}

pub struct Webhook {
    url: Uri,
    service: Option<ServicePort>,
    tls: Arc<ClientConfig>,
    token: Option<String>,
    /// Connections with their `host:port`, oldest first.
    idle: Mutex<Vec<(String, SendRequest<Body>)>>,
}

impl Webhook {
    /// A webhook at an http or https URL, with a bearer token if it wants one.
    pub fn at_url(url: &str, tls: Arc<ClientConfig>, token: Option<String>) -> Result<Self, Error> {
        let parsed = url
            .parse::<Uri>()
            .ok()
            .filter(|url| matches!(url.scheme_str(), Some("http" | "https")));
        let url = parsed.ok_or_else(|| Error::Url(url.to_owned()))?;
        Ok(Self { url, service: None, tls, token, idle: Mutex::default() })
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
        Ok(Self { service: Some(service), ..Self::at_url(&url, tls, None)? })
    }

    /// The same, as the user for its host if there is one.
    pub fn authenticated(config: &Value, users: &WebhookUsers) -> Result<Self, Error> {
        let mut webhook = Self::from_client_config(config)?;
        let (host, port) =
            (webhook.url.host().unwrap_or_default(), webhook.url.port_u16().unwrap_or(443));
        if let Some(Credentials { pair, token }) = users.find(host, port) {
            webhook.tls = Arc::new(trusting_bundle_as(text(config, "caBundle"), pair.as_ref())?);
            webhook.token.clone_from(token);
        }
        Ok(webhook)
    }

    /// Posts `body` and returns that of a successful response. `registry` resolves a Service; a webhook
    /// at a URL needs none.
    pub async fn post(
        &self,
        registry: Option<&Registry>,
        body: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, Error> {
        let query = self.url.query().map(|query| format!("{query}&")).unwrap_or_default();
        let target =
            format!("{}?{query}timeout={}s", clean(self.url.path()), timeout.as_secs().max(1));
        let exchange =
            tokio::time::timeout(timeout, Box::pin(self.exchange(registry, &target, body)));
        exchange.await.unwrap_or(Err(Error::Timeout)).map_err(|error| match error {
            Error::Status { .. } => error,
            error => {
                let scheme = self.url.scheme_str().unwrap_or_default();
                Error::Post {
                    url: format!("{scheme}://{}{target}", self.authority()),
                    source: Box::new(error),
                }
            }
        })
    }

    async fn exchange(
        &self,
        registry: Option<&Registry>,
        target: &str,
        body: Bytes,
    ) -> Result<Bytes, Error> {
        let destination = self.destination(registry)?;
        let address = destination.authority();
        let mut answered = None;
        // The server may have closed an idle connection at any moment: a failure on one is no verdict.
        if let Some(mut sender) = self.take_idle(&address)
            && sender.ready().await.is_ok()
            && let Ok(response) = sender.send_request(self.request(target, &body)?).await
        {
            answered = Some((response, sender));
        }
        let (response, sender) = match answered {
            Some(answered) => answered,
            None => {
                let mut sender = destination.connect().await?;
                (sender.send_request(self.request(target, &body)?).await?, sender)
            }
        };
        let status = response.status();
        let body = axum::body::to_bytes(Body::new(response.into_body()), MAX_RESPONSE_BYTES);
        let body = body.await.map_err(Error::Body)?;
        self.keep_idle(address, sender);
        if !status.is_success() {
            let text = String::from_utf8_lossy(&body[..body.len().min(MAX_QUOTED_BYTES)]);
            return Err(Error::Status { code: status.as_u16(), text: text.trim().to_owned() });
        }
        Ok(body)
    }

    fn destination(&self, registry: Option<&Registry>) -> Result<Destination, Error> {
        let name = self.url.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let secure = self.url.scheme_str() == Some("https");
        let (host, port) = match (&self.service, registry) {
            (Some(service), Some(registry)) => service.resolve(registry)?,
            (Some(service), None) => return Err(Error::NoService(service.name.clone())),
            (None, _) => {
                (name.clone(), self.url.port_u16().unwrap_or(if secure { 443 } else { 80 }))
            }
        };
        let tls = secure.then(|| Tls { config: self.tls.clone(), server_name: name });
        Ok(Destination { host, port, tls })
    }

    fn request(&self, target: &str, body: &Bytes) -> Result<Request<Body>, Error> {
        let mut request = Request::post(target)
            .header(HOST, self.authority())
            .header(USER_AGENT, "kube-apiserver-admission")
            .header(ACCEPT, "application/json, */*")
            .header(CONTENT_TYPE, "application/json");
        if let Some(token) = &self.token {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        Ok(request.body(Body::from(body.clone()))?)
    }

    fn authority(&self) -> &str {
        self.url.authority().map_or("", |authority| authority.as_str())
    }

    fn idle(&self) -> MutexGuard<'_, Vec<(String, SendRequest<Body>)>> {
        self.idle.lock().expect("no code panics while it holds the pool")
    }

    fn take_idle(&self, address: &str) -> Option<SendRequest<Body>> {
        let mut idle = self.idle();
        idle.retain(|(_, sender)| !sender.is_closed());
        let newest = idle.iter().rposition(|(to, _)| to == address)?;
        Some(idle.remove(newest).1)
    }

    fn keep_idle(&self, address: String, sender: SendRequest<Body>) {
        let mut idle = self.idle();
        if idle.len() == MAX_IDLE {
            idle.remove(0);
        }
        idle.push((address, sender));
    }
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
