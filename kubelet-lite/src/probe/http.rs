//! HTTP GET requests of probes and hooks, with upstream's rules for headers and redirects.
//!
//! Redirects are followed on the same host. A redirect to another host is returned as the response.

use std::fmt;
use std::net::Ipv6Addr;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use certs::{ClientConfigFiles, Protocol, Trust};
use http::header::{ACCEPT, AUTHORIZATION, CONNECTION, HOST, LOCATION, USER_AGENT};
use http::{HeaderMap, HeaderName, HeaderValue, Uri};
use http_body_util::{BodyExt, Empty};
use hyper_util::rt::TokioIo;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use super::handler::Target;
use crate::pod::types::HttpGetAction;
use crate::runtime::{Connection, Dial};

/// `User-Agent` of probes and of hooks, unless the action sets one.
pub const PROBE_AGENT: &str = "kube-probe/1.37";
pub const HOOK_AGENT: &str = "kube-lifecycle/1.37";
/// Requests after which a chain of redirects fails.
const MAX_REQUESTS: usize = 10;
/// Bytes that are read of a response's body.
const MAX_BODY: usize = 10 * 1024;
/// Escaped in paths; a `%` stays, so that escaped paths are not escaped twice.
const ESCAPED: &AsciiSet =
    &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`').add(b'{').add(b'}').add(b'|');

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    /// The first bytes of the body.
    pub body: String,
    location: Option<String>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("http: server gave HTTP response to HTTPS client")]
    PlainHttp,
    #[error("{0}")]
    Failed(String),
}

impl From<String> for Error {
    fn from(text: String) -> Self {
        Self::Failed(text)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Url {
    secure: bool,
    /// Without the brackets of an IPv6 address.
    host: String,
    port: u16,
    /// With the query.
    path: String,
}

impl Url {
    fn authority(&self) -> String {
        match self.host.parse::<Ipv6Addr>() {
            Ok(ip) => format!("[{ip}]:{}", self.port),
            Err(_) => format!("{}:{}", self.host, self.port),
        }
    }

    /// The target of a redirect from here; `None` if it is not an HTTP URL.
    fn join(&self, location: &str) -> Option<Self> {
        let scheme = if self.secure { "https" } else { "http" };
        let absolute = if location.starts_with("//") {
            format!("{scheme}:{location}")
        } else if names_a_host(location) {
            location.to_owned()
        } else {
            let own = self.path.split('?').next().unwrap_or_default();
            let directory = own.rsplit_once('/').map_or("", |(directory, _)| directory);
            let path = match location.as_bytes().first() {
                Some(b'/') => location.to_owned(),
                Some(b'?') => format!("{own}{location}"),
                Some(_) | None => format!("{directory}/{location}"),
            };
            return Some(Self { path: escape(&without_dots(&path)), ..self.clone() });
        };
        let uri: Uri = escape(&absolute).parse().ok()?;
        let secure = match uri.scheme_str()? {
            "https" => true,
            "http" => false,
            _ => return None,
        };
        Some(Self {
            secure,
            host: uri.host()?.trim_matches(['[', ']']).to_owned(),
            port: uri.port_u16().unwrap_or(if secure { 443 } else { 80 }),
            path: uri.path_and_query().map_or("/", |path| path.as_str()).to_owned(),
        })
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.secure { "https" } else { "http" };
        write!(f, "{scheme}://{}{}", self.authority(), self.path)
    }
}

/// True for `http://host/…` and `//host/…`, not for a path whose query holds a URL.
fn names_a_host(location: &str) -> bool {
    let scheme = location.split(['/', '?', '#']).next().unwrap_or_default();
    location.starts_with("//") || scheme.ends_with(':')
}

fn escape(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// Resolves `.` and `..` in the path before the query.
fn without_dots(path: &str) -> String {
    let (path, query) = path.split_at(path.find('?').unwrap_or(path.len()));
    let mut parts: Vec<&str> = Vec::new();
    let mut names = path.split('/').skip(1).peekable();
    while let Some(name) = names.next() {
        let is_last = names.peek().is_none();
        match name {
            "." | ".." => {
                if name == ".." {
                    parts.pop();
                }
                if is_last {
                    parts.push("");
                }
            }
            name => parts.push(name),
        }
    }
    format!("/{}{query}", parts.join("/"))
}

#[derive(Clone, Debug)]
pub struct Request {
    url: Url,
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
        let url = Url {
            secure: action.scheme.eq_ignore_ascii_case("https"),
            host: host.trim_matches(['[', ']']).to_owned(),
            port: target.port(&action.port)?,
            path: escape(&format!("{slash}{path}")),
        };
        let mut headers = HeaderMap::new();
        for header in &action.http_headers {
            let name: HeaderName = header
                .name
                .parse()
                .map_err(|_| format!("invalid header name {:?}", header.name))?;
            let value = HeaderValue::from_str(&header.value)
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
        self.url.secure = false;
        self.headers.remove(AUTHORIZATION);
        self
    }

    /// An error as Go's client shows it.
    pub fn explain(&self, error: &dyn fmt::Display) -> String {
        format!("Get \"{}\": {error}", self.url)
    }

    pub async fn send(&self) -> Result<Response, Error> {
        let mut request = self.clone();
        for _ in 0..MAX_REQUESTS {
            let response = request.send_once().await?;
            let Some(location) = &response.location else { return Ok(response) };
            let Some(next) = request.url.join(location) else {
                return Err(Error::Failed(format!("invalid redirect to {location:?}")));
            };
            if next.host != self.url.host {
                return Ok(response);
            }
            if names_a_host(location) {
                request.headers.remove(HOST); // It was for the first URL.
            }
            request.url = next;
        }
        Err(Error::Failed(format!("stopped after {MAX_REQUESTS} redirects")))
    }

    async fn send_once(&self) -> Result<Response, Error> {
        let mut request = http::Request::get(&self.url.path)
            .body(Empty::new())
            .map_err(|error| error.to_string())?;
        *request.headers_mut() = self.headers.clone();
        if !self.headers.contains_key(HOST) {
            let host = HeaderValue::from_str(&self.url.authority());
            request.headers_mut().insert(HOST, host.map_err(|error| error.to_string())?);
        }
        let stream = connect(self.dial, &self.url.host, self.url.port).await?;
        if !self.url.secure && self.http2 {
            return Ok(exchange_http2(stream, request).await?);
        }
        if !self.url.secure {
            return Ok(exchange(stream, request).await?);
        }
        let name = ServerName::try_from(self.url.host.clone()).map_err(|e| e.to_string())?;
        let connector = tokio_rustls::TlsConnector::from(TLS.clone());
        match connector.connect(name, stream).await {
            Ok(stream) => Ok(exchange(stream, request).await?),
            Err(error) if is_not_tls(&error) => Err(Error::PlainHttp),
            Err(error) => Err(Error::Failed(error.to_string())),
        }
    }
}

/// True if the server's first bytes were no TLS record.
fn is_not_tls(error: &std::io::Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    matches!(cause, Some(rustls::Error::InvalidMessage(_)))
}

/// Opens a TCP connection. Errors read as Go's.
pub async fn connect(dial: Dial, host: &str, port: u16) -> Result<TcpStream, String> {
    let host = host.trim_matches(['[', ']']);
    dial(host, port).await.map_err(|error| {
        let text = error.to_string().to_lowercase();
        let text = text.split(" (os error").next().unwrap_or_default();
        let address = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
        format!("dial tcp {address}:{port}: connect: {text}")
    })
}

/// Sends the request and reads the response up to [`MAX_BODY`].
async fn exchange<S>(stream: S, request: http::Request<Empty<Bytes>>) -> Result<Response, String>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream))
        .await
        .map_err(|error| error.to_string())?;
    let response = async {
        let response = sender.send_request(request).await.map_err(|error| error.to_string())?;
        read(response).await
    };
    let mut connection = std::pin::pin!(connection);
    let mut response = std::pin::pin!(response);
    tokio::select! {
        response = &mut response => response,
        _ = &mut connection => response.await,
    }
}

async fn exchange_http2(
    stream: TcpStream,
    mut request: http::Request<Empty<Bytes>>,
) -> Result<Response, String> {
    request.headers_mut().remove(CONNECTION);
    let host = request.headers_mut().remove(HOST);
    let host = host.as_ref().and_then(|host| host.to_str().ok()).unwrap_or_default();
    let uri = Uri::try_from(format!("http://{host}{}", request.uri()));
    *request.uri_mut() = uri.map_err(|error| error.to_string())?;
    let executor = hyper_util::rt::TokioExecutor::new();
    let connected = hyper::client::conn::http2::handshake(executor, TokioIo::new(stream)).await;
    let (mut sender, connection) = connected.map_err(|error| error.to_string())?;
    let _connection = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(connection));
    read(sender.send_request(request).await.map_err(|error| error.to_string())?).await
}

async fn read(response: http::Response<hyper::body::Incoming>) -> Result<Response, String> {
    let status = response.status().as_u16();
    let location = response.headers().get(LOCATION).filter(|_| is_followed(status));
    let location = location.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
    let location = location.filter(|location| !location.is_empty());
    let mut body = response.into_body();
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| error.to_string())?;
        bytes.extend_from_slice(frame.data_ref().map_or(&[][..], |data| data));
        if bytes.len() >= MAX_BODY {
            bytes.truncate(MAX_BODY);
            break;
        }
    }
    let body = String::from_utf8_lossy(&bytes).into_owned();
    Ok(Response { status, body, location })
}

/// Starts TLS for gRPC, whose servers insist on ALPN.
pub async fn secure_http2(host: &str, stream: TcpStream) -> Result<Box<dyn Connection>, String> {
    let mut tls = rustls::ClientConfig::clone(&TLS);
    tls.alpn_protocols = vec![b"h2".to_vec()];
    let name = ServerName::try_from(host.to_owned()).map_err(|error| error.to_string())?;
    let stream = tokio_rustls::TlsConnector::from(Arc::new(tls)).connect(name, stream).await;
    Ok(Box::new(stream.map_err(|error| error.to_string())?))
}

fn is_followed(status: u16) -> bool {
    matches!(status, 301 | 302 | 303 | 307 | 308)
}

/// Accepts any certificate, as upstream: a probe checks that the server responds, not its identity.
static TLS: LazyLock<Arc<rustls::ClientConfig>> = LazyLock::new(|| {
    let tls = ClientConfigFiles::open("probes", None, Trust::Anyone, Protocol::default());
    tls.expect("there are no files to be wrong").current()
});

#[cfg(test)]
mod tests {
    use super::*;

    fn url(secure: bool, host: &str, port: u16, path: &str) -> Url {
        Url { secure, host: host.into(), port, path: path.into() }
    }

    #[test]
    fn redirects_are_resolved_against_the_url() {
        let base = url(false, "10.0.0.1", 8080, "/a/b?x=1");
        for (location, wanted) in [
            ("/c", "http://10.0.0.1:8080/c"),
            ("c?y", "http://10.0.0.1:8080/a/c?y"),
            ("../c/./d", "http://10.0.0.1:8080/c/d"),
            ("?y=2", "http://10.0.0.1:8080/a/b?y=2"),
            ("/in?to=http://x/", "http://10.0.0.1:8080/in?to=http://x/"),
            ("https://10.0.0.1/", "https://10.0.0.1:443/"),
            ("//other:1/d e", "http://other:1/d%20e"),
            ("http://[fd00::1]:81", "http://[fd00::1]:81/"),
        ] {
            let joined = base.join(location).map(|url| url.to_string());
            assert_eq!(joined.as_deref(), Some(wanted), "{location}");
        }
        assert_eq!(base.join("ftp://a/b"), None);
    }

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
        assert_eq!(plain.url.to_string(), "http://[fd00::1]:1/a%20b?c=%20");
        assert_eq!(plain.headers[USER_AGENT], PROBE_AGENT);
        assert_eq!(plain.headers[ACCEPT], "*/*");
        let own = request(serde_json::json!({"port": 1, "httpHeaders": [
            {"name": "user-agent", "value": "me"}, {"name": "Accept", "value": ""},
            {"name": "X", "value": "1"}, {"name": "X", "value": "2"}]}));
        assert_eq!(own.headers[USER_AGENT], "me");
        assert!(!own.headers.contains_key(ACCEPT));
        assert_eq!(own.headers.get_all("x").iter().count(), 2);
    }
}
