//! One request's way to an endpoint and back. Bodies are streamed.

use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::response::IntoResponse;
use http::header::{AUTHORIZATION, CONNECTION, LOCATION, UPGRADE, WWW_AUTHENTICATE};
use http::request::Parts;
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use http_body_util::BodyExt;
use http_server::budget::{Purpose, Room, Slot};
use http_server::{Limits, Upgrade};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use network::Protocol;
use tokio::sync::watch;

use super::access::Admission;
use super::backend::Backend;
use super::external::Unusable;
use super::headers::{remove_hop_by_hop, rewrite};
use super::host::Host;
use super::passwords::Checker;
use super::path::{MAX_PATH_BYTES, Path};
use super::rewrite::{Asked, Step};
use super::routes::{Miss, Routes, Rule};
use super::transport::{Failure, Transport, Way};
use super::upload::Upload;
use crate::http_listener::{Handler, Request, Response};
use crate::policy::{Connection, Gate};

/// Wait for a file descriptor. Silent connections make room within it.
const ROOM_TIMEOUT: Duration = Duration::from_secs(5);

pub struct Forwarder {
    routes: watch::Receiver<Routes<Arc<Backend>>>,
    gate: Gate,
    /// For redirects.
    https_port: u16,
    transport: Transport,
    passwords: Checker,
    /// Connections to endpoints: one for each running request, of which a client of HTTP/2 has many.
    pub room: Room,
}

type Refusal = (StatusCode, &'static str);

const BAD_REQUEST: Refusal = (StatusCode::BAD_REQUEST, "invalid method, host or path\n");
const TOO_LONG: Refusal = (StatusCode::URI_TOO_LONG, "the path is too long for the Ingress\n");
const NO_TRACE: Refusal = (StatusCode::METHOD_NOT_ALLOWED, "the Ingress does not forward TRACE\n");
const NO_RULE: Refusal = (StatusCode::NOT_FOUND, "no Ingress has this host and path\n");
const CLOSED: Refusal = (
    StatusCode::FORBIDDEN,
    "the Ingress asks for a restriction that is not enforced; see its events\n",
);
const AMBIGUOUS: Refusal =
    (StatusCode::BAD_REQUEST, "the path could be read as that of another rule\n");
const NOT_ALLOWED: Refusal = (StatusCode::FORBIDDEN, "the Ingress does not allow this address\n");
const NO_PASSWORD: Refusal = (StatusCode::UNAUTHORIZED, "the Ingress asks for a password\n");
const TOO_LARGE: Refusal =
    (StatusCode::PAYLOAD_TOO_LARGE, "the body is larger than the Ingress's proxy-body-size\n");
const NO_ENDPOINT: Refusal = (StatusCode::SERVICE_UNAVAILABLE, "the Service has no endpoints\n");
const UNRESOLVED: Refusal =
    (StatusCode::BAD_GATEWAY, "the node cannot resolve the Service's externalName\n");
const NOT_OUTSIDE: Refusal =
    (StatusCode::BAD_GATEWAY, "the Service leads to the node, its link or another Service\n");
const DENIED: Refusal = (StatusCode::FORBIDDEN, "a NetworkPolicy does not allow this client\n");
pub(super) const NO_ROOM: Refusal = (
    StatusCode::SERVICE_UNAVAILABLE,
    "the node has too many connections for its limit of open files\n",
);
const FAILED: Refusal = (StatusCode::BAD_GATEWAY, "the endpoint did not answer\n");
const TIMED_OUT: Refusal = (StatusCode::GATEWAY_TIMEOUT, "the endpoint did not answer in time\n");

/// The clients of the two listeners leave a third of the descriptors for connections to endpoints.
pub fn limits() -> Limits {
    let purpose = Purpose::Services;
    Limits { connections: Room::most_descriptors(purpose) / 3, purpose, ..Limits::DEFAULT }
}

pub fn handler(forwarder: Arc<Forwarder>, scheme: &'static str) -> Handler {
    Arc::new(move |request, from| {
        let forwarder = forwarder.clone();
        Box::pin(async move { forwarder.answer(request, scheme, from).await.into_response() })
    })
}

/// A request that its rule admits, in the form for the backend.
struct Admitted<'a> {
    rule: &'a Rule<Arc<Backend>>,
    backend: &'a Backend,
    from: SocketAddr,
    head: Parts,
    target: PathAndQuery,
    upload: Upload,
}

impl Forwarder {
    pub fn new(routes: watch::Receiver<Routes<Arc<Backend>>>, gate: Gate, https_port: u16) -> Self {
        let (transport, passwords) = (Transport::default(), Checker::default());
        let room = Room::new(Purpose::Services, 1, usize::MAX);
        Self { routes, gate, https_port, transport, passwords, room }
    }

    async fn answer(
        &self,
        request: Request,
        scheme: &'static str,
        from: Option<SocketAddr>,
    ) -> Result<Response, Refusal> {
        let asked = asked(&request, scheme)?;
        let ((mut head, body), from) = (request.into_parts(), from.ok_or(DENIED)?);
        let upload = Upload::new(body, &head.headers);
        if let Some(url) = self.app_root(&asked) {
            return redirect(StatusCode::FOUND, &url);
        }
        let rule = self.rule(&asked)?;
        // Before the password is asked for, which would travel in the clear.
        if rule.needs_https && scheme == "http" {
            return redirect(StatusCode::PERMANENT_REDIRECT, &asked.over_https(self.https_port));
        }
        let access = rule.settings.access.as_ref().ok_or(CLOSED)?;
        match access.admit(network::egress::origin(from, Protocol::Tcp)) {
            Admission::Granted => {}
            Admission::Refused => return Err(NOT_ALLOWED),
            Admission::WithPassword(login) => {
                if !self.passwords.accepts(&login.users, &head.headers).await {
                    let mut answer = NO_PASSWORD.into_response();
                    answer.headers_mut().insert(WWW_AUTHENTICATE, login.challenge.clone());
                    return Ok(answer);
                }
            }
        }
        if access.has_login() {
            head.headers.remove(AUTHORIZATION);
        }
        let target = match asked.step(&rule).ok_or(BAD_REQUEST)? {
            Step::Redirect(code, url) => return redirect(code, &url),
            Step::Forward(target) => target.parse::<PathAndQuery>().map_err(|_| BAD_REQUEST)?,
        };
        upload.set_limit(rule.settings.max_body);
        let backend = choose_backend(&rule, &head.headers);
        self.forward(&asked, Admitted { rule: &rule, backend, from, head, target, upload }).await
    }

    fn app_root(&self, asked: &Asked) -> Option<String> {
        if asked.path.normal != "/" {
            return None;
        }
        self.routes.borrow().app_root(&asked.host.name).and_then(|root| asked.beside(root))
    }

    fn rule(&self, asked: &Asked) -> Result<Arc<Rule<Arc<Backend>>>, Refusal> {
        self.routes.borrow().find(&asked.host.name, &asked.path).map_err(|miss| match miss {
            Miss::NoRule => NO_RULE,
            Miss::Closed => CLOSED,
            Miss::Ambiguous => AMBIGUOUS,
            Miss::TooCostly => TOO_LONG,
        })
    }

    async fn forward(&self, asked: &Asked, mut request: Admitted<'_>) -> Result<Response, Refusal> {
        if request.upload.is_too_large() {
            return Err(TOO_LARGE);
        }
        let upgrade = request.prepare_head(asked);
        let slot =
            tokio::time::timeout(ROOM_TIMEOUT, self.room.take()).await.map_err(|_| NO_ROOM)?;
        let (mut answer, connection) = self.exchange(&request).await?;
        *answer.version_mut() = Version::HTTP_11;
        if answer.status() == StatusCode::SWITCHING_PROTOCOLS {
            let tunnel = tunnel(upgrade.ok_or(FAILED)?, hyper::upgrade::on(&mut answer), slot);
            tokio::spawn(self.gate.clone().while_allowed(connection, tunnel));
            return Ok(answer.map(axum::body::Body::new));
        }
        remove_hop_by_hop(answer.headers_mut());
        // The body owns the slot, because the endpoint's connection is in use until its end.
        let holding = move |error: hyper::Error| {
            let _held = &slot;
            error
        };
        Ok(answer.map(|body| axum::body::Body::new(body.map_err(holding))))
    }

    /// Tries one endpoint after another while none is reached. A request that may have arrived is sent
    /// once more only if that is harmless: an idle connection can end just when it is used.
    async fn exchange(
        &self,
        request: &Admitted<'_>,
    ) -> Result<(http::Response<Incoming>, Connection), Refusal> {
        let Admitted { rule, backend, from, head, target, upload } = request;
        let endpoints = backend.candidates().await.map_err(|why| match why {
            Unusable::Unresolved => UNRESOLVED,
            Unusable::Forbidden => NOT_OUTSIDE,
        })?;
        let (way, mut may_repeat) = (request.way(), head.method.is_idempotent());
        let (mut attempts, mut made) = (endpoints.len(), 0);
        while made < attempts {
            let endpoint = endpoints[made % endpoints.len()];
            made += 1;
            let connection = Connection::new(*from, endpoint, Protocol::Tcp);
            if !self.gate.allows(connection) {
                return Err(DENIED);
            }
            let attempt = http::Request::from_parts(head.clone(), upload.clone());
            let outcome = tokio::select! {
                outcome = self.transport.send(&way, endpoint, target, attempt) => outcome,
                () = upload.stalled(rule.settings.timeouts) => return Err(TIMED_OUT),
            };
            match outcome {
                Ok(answer) => return Ok((answer, connection)),
                Err(_) if upload.is_too_large() => return Err(TOO_LARGE),
                Err(_) if upload.is_begun() => break,
                Err(Failure::Unreached) => {}
                Err(Failure::Broken) if may_repeat => {
                    (may_repeat, attempts) = (false, attempts + 1)
                }
                Err(Failure::Broken) => break,
            }
        }
        Err(if endpoints.is_empty() { NO_ENDPOINT } else { FAILED })
    }
}

impl Admitted<'_> {
    /// Sets the headers for the backend. Returns the client's side of a WebSocket.
    fn prepare_head(&mut self, asked: &Asked) -> Option<Upgrade> {
        let (Parts { headers, extensions, .. }, settings) = (&mut self.head, &self.rule.settings);
        // Other upgrades, h2c above all, would carry requests that no rule has seen.
        let is_websocket = (headers.get(UPGRADE))
            .is_some_and(|protocol| protocol.as_bytes().eq_ignore_ascii_case(b"websocket"));
        let upgrade =
            extensions.remove::<Upgrade>().filter(|_| is_websocket && !settings.scheme.is_http2());
        rewrite(headers, asked.scheme, &asked.host, self.from.ip());
        for (name, value) in &settings.headers {
            headers.insert(*name, value.clone());
        }
        if upgrade.is_some() {
            headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
            headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
        }
        upgrade
    }

    fn way(&self) -> Way {
        let (backend, settings) = (self.backend, &self.rule.settings);
        let external = backend.external.as_ref().filter(|_| settings.scheme.has_tls());
        let server_name = external.map(|external| external.host.clone());
        Way { scheme: settings.scheme, server_name, connect_timeout: settings.timeouts.connect }
    }
}

/// As in ingress-nginx, a canary without endpoints leaves its requests to the main backend.
fn choose_backend<'a>(rule: &'a Rule<Arc<Backend>>, headers: &HeaderMap) -> &'a Backend {
    let Some(canary) = rule.canary.get() else { return &rule.backend };
    let is_up = canary.backend.external.is_some() || !canary.backend.endpoints().is_empty();
    let draw = RandomState::new().hash_one(0) as u32;
    if is_up && canary.split.takes(headers, draw) { &canary.backend } else { &rule.backend }
}

fn asked(request: &Request, scheme: &'static str) -> Result<Asked, Refusal> {
    let uri = request.uri();
    match *request.method() {
        Method::CONNECT => return Err(BAD_REQUEST),
        // A backend would echo the headers, with the client's cookies.
        Method::TRACE => return Err(NO_TRACE),
        _ if uri.path().len() > MAX_PATH_BYTES => return Err(TOO_LONG),
        _ => {}
    }
    let (host, path) = Host::of(request).zip(Path::parse(uri.path())).ok_or(BAD_REQUEST)?;
    Ok(Asked { scheme, host, path, query: uri.query().map(str::to_owned) })
}

fn redirect(code: StatusCode, url: &str) -> Result<Response, Refusal> {
    let url = HeaderValue::from_bytes(url.as_bytes()).map_err(|_| BAD_REQUEST)?;
    let mut answer = code.into_response();
    answer.headers_mut().insert(LOCATION, url);
    Ok(answer)
}

async fn tunnel(mut upgrade: Upgrade, backend: OnUpgrade, _slot: Slot) -> hyper::Result<()> {
    let (mut client, mut backend) = (upgrade.stream().await?, TokioIo::new(backend.await?));
    tokio::select! {
        _ = tokio::io::copy_bidirectional(&mut client, &mut backend) => {}
        () = upgrade.ended() => {}
    }
    Ok(())
}
