//! HTTP GET requests of probes and hooks, with upstream's rules for headers and redirects.
//!
//! Redirects are followed on the same host. A redirect to another host is returned as the response.

use std::fmt;
use std::sync::LazyLock;

use base::error::chain;
use certs::{ServerTrust, client_config_trusting};
use http::header::{ACCEPT, AUTHORIZATION, CONNECTION, HOST, USER_AGENT};
use http::{HeaderMap, HeaderName, HeaderValue};
use http_client::{Connector, Get, Proxy, Redirects, Stream, Versions, authority, escape};
use hyper::body::Incoming;
use rustls::ClientConfig;
use tower::BoxError;

use super::handler::Target;
use crate::pod::types::HttpGetAction;
use crate::runtime::Dial;

/// `User-Agent` of probes and of hooks, unless the action sets one.
pub const PROBE_AGENT: &str = concat!("kube-probe/1.", kubernetes::minor!());
pub const HOOK_AGENT: &str = concat!("kube-lifecycle/1.", kubernetes::minor!());
/// Bytes that are read of a response's body.
const MAX_BODY: usize = 10 * 1024;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    /// The first bytes of the body.
    pub body: String,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("http: server gave HTTP response to HTTPS client")]
    PlainHttp,
    #[error("{0}")]
    Failed(String),
}

#[derive(Clone, Debug)]
pub struct Request {
    url: String,
    headers: HeaderMap,
    /// HTTP/2 with prior knowledge, where there is no TLS.
    http2: bool,
    dial: Dial,
}

impl Request {
    pub fn new(target: &Target, action: &HttpGetAction, agent: &str) -> Result<Self, String> {
        let host = if action.host.is_empty() { &target.ip } else { &action.host };
        let path = action.path.split('#').next().unwrap_or_default();
        let slash = if path.starts_with('/') { "" } else { "/" };
        let scheme = if action.scheme.eq_ignore_ascii_case("https") { "https" } else { "http" };
        let server = authority(host, target.port(&action.port)?);
        let url = format!("{scheme}://{server}{slash}{}", escape(path));
        let mut headers = HeaderMap::new();
        for header in &action.http_headers {
            let name: HeaderName = header
                .name
                .parse()
                .map_err(|_| format!("invalid header name {:?}", header.name))?;
            let value = HeaderValue::from_bytes(header.value.as_bytes())
                .map_err(|_| format!("invalid value of header {name}"))?;
            headers.append(name, value);
        }
        if !headers.contains_key(USER_AGENT) {
            headers.insert(USER_AGENT, HeaderValue::from_str(agent).map_err(|e| e.to_string())?);
        }
        match headers.get(ACCEPT) {
            None => _ = headers.insert(ACCEPT, HeaderValue::from_static("*/*")),
            // An empty value removes the header, as upstream.
            Some(value) if value.is_empty() => _ = headers.remove(ACCEPT),
            Some(_) => {}
        }
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
        Ok(Self {
            url,
            headers,
            http2: action.protocol.as_deref() == Some("HTTP2"),
            dial: target.dial,
        })
    }

    /// The same request without TLS, and so without credentials.
    pub fn over_plain_http(mut self) -> Self {
        if let Some(rest) = self.url.strip_prefix("https:") {
            self.url = format!("http:{rest}");
        }
        self.headers.remove(AUTHORIZATION);
        self
    }

    /// An error as Go's client shows it.
    pub fn explain(&self, error: &dyn fmt::Display) -> String {
        format!("Get \"{}\": {error}", self.url)
    }

    pub async fn send(&self) -> Result<Response, Error> {
        Box::pin(self.follow()).await.map_err(|error| match error.downcast_ref() {
            Some(http_client::Error::NotTls) => Error::PlainHttp,
            _ => Error::Failed(chain(&*error)),
        })
    }

    async fn follow(&self) -> Result<Response, BoxError> {
        let mut get = Get::new(self.url.parse()?, self.headers.clone(), Redirects::SameHost);
        loop {
            let response = self.send_once(&get).await?;
            if !get.follow(&response)? {
                let status = response.status().as_u16();
                let body = http_client::read_up_to(response.into_body(), MAX_BODY).await?;
                return Ok(Response { status, body: String::from_utf8_lossy(&body).into_owned() });
            }
        }
    }

    async fn send_once(&self, get: &Get) -> Result<http::Response<Incoming>, BoxError> {
        let (mut request, connector) =
            (get.request::<http_client::Body>(), connector(self.dial, Versions::Http1));
        let path = get.url.path_and_query().map_or("/", |path| path.as_str());
        let server = get.url.authority().map_or("", |authority| authority.as_str());
        let host = request.headers_mut().remove(HOST).map_or_else(|| server.parse(), Ok)?;
        if self.http2 && get.url.scheme_str() == Some("http") {
            request.headers_mut().remove(CONNECTION);
            *request.uri_mut() = format!("http://{}{path}", host.to_str()?).parse()?;
            return Ok(connector.http2(&get.url).await?.send_request(request).await?);
        }
        request.headers_mut().insert(HOST, host);
        *request.uri_mut() = path.parse()?;
        Ok(connector.send_once(&get.url, request).await?)
    }
}

/// Reaches pods, without a proxy and with any certificate, as upstream: a probe checks that the server
/// responds, not its identity. The time limit is the probe's own.
pub fn connector(dial: Dial, versions: Versions) -> Connector {
    static TLS: LazyLock<ClientConfig> = LazyLock::new(|| {
        client_config_trusting(ServerTrust::Anyone, None).expect("no PEM can be wrong")
    });
    Connector::new(Proxy::Never).dial(dial).timeout(std::time::Duration::MAX).tls(&TLS, versions)
}

/// Opens a TCP connection. Errors read as Go's.
pub async fn connect(dial: Dial, host: &str, port: u16) -> Result<Stream, String> {
    let host = host.trim_matches(['[', ']']);
    connector(dial, Versions::Http1).open(host, port).await.map_err(|error| chain(&error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_and_path_are_upstreams() {
        let target = Target {
            dial: crate::runtime::dial_directly,
            container_id: String::new(),
            ip: "fd00::1".into(),
            ports: vec![],
        };
        let request = |action: serde_json::Value| {
            let action = serde_json::from_value(action).expect("an action");
            Request::new(&target, &action, PROBE_AGENT).expect("a request")
        };
        let plain = request(serde_json::json!({"port": 1, "path": "a b?c=%20#d"}));
        assert_eq!(plain.url, "http://[fd00::1]:1/a%20b?c=%20");
        assert_eq!(plain.headers[USER_AGENT], PROBE_AGENT);
        assert_eq!(plain.headers[ACCEPT], "*/*");
        let own = request(serde_json::json!({"port": 1, "httpHeaders": [
            {"name": "user-agent", "value": "me"}, {"name": "Accept", "value": ""},
            {"name": "X", "value": "1"}, {"name": "X", "value": "2"}]}));
        assert_eq!(own.headers[USER_AGENT], "me");
        assert!(!own.headers.contains_key(ACCEPT));
        assert_eq!(own.headers.get_all("x").iter().count(), 2);
    }

    #[tokio::test]
    async fn a_probe_reads_only_the_beginning_of_a_body() {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};

        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let target = Target {
            dial: crate::runtime::dial_directly,
            container_id: String::new(),
            ip: "127.0.0.1".into(),
            ports: vec![],
        };
        let action = serde_json::json!({"port": listener.local_addr().unwrap().port()});
        let action = serde_json::from_value(action).expect("an action");
        let request = Request::new(&target, &action, PROBE_AGENT).expect("a request");
        // A probe that read on would fail at the early end.
        let serve = async {
            let (mut stream, mut head) = (listener.accept().await.unwrap().0, Vec::new());
            while !head.ends_with(b"\r\n\r\n") {
                head.push(stream.read_u8().await.unwrap());
            }
            let body = "x".repeat(11 << 10);
            let response = format!("HTTP/1.1 200 OK\r\ncontent-length: 1000000000\r\n\r\n{body}");
            stream.write_all(response.as_bytes()).await.unwrap();
        };
        let (response, ()) = tokio::join!(request.send(), serve);
        assert_eq!(response, Ok(Response { status: 200, body: "x".repeat(10 << 10) }));
    }
}
