//! gRPC transport shared by all generated clients: connects to the first endpoint that answers, fails
//! over to the next, and authenticates.
//!
//! Retries: a unary request is kept until it is answered. If the server refuses its token, it is sent
//! again with a new one, because the refused request had no effect. It is sent to another endpoint only
//! if it is read-only or was never sent: a write whose answer was lost may have been applied, and only
//! the user knows whether it may be applied twice. Streaming requests (watch, keep-alive) are resumed
//! by the commands, which know their position.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body_util::{BodyExt, Full};
use store_contract::auth::Refusal;
use store_proto::etcdserverpb as pb;
use tokio::sync::Mutex;
use tonic::Status;
use tonic::body::Body;
use tonic::transport::Channel;
use tower::{Service, ServiceExt};

use super::Login;
use super::address::Address;
use super::dial::{Dialer, root_cause};
use crate::failure::{Failure, Kind};

/// Methods whose request is a stream, which cannot be sent again.
const STREAMING_PATHS: [&str; 2] =
    ["/etcdserverpb.Watch/Watch", "/etcdserverpb.Lease/LeaseKeepAlive"];

/// Methods that change nothing.
const READ_ONLY_PATHS: [&str; 12] = [
    "/etcdserverpb.KV/Range",
    "/etcdserverpb.Cluster/MemberList",
    "/etcdserverpb.Lease/LeaseTimeToLive",
    "/etcdserverpb.Lease/LeaseLeases",
    "/etcdserverpb.Maintenance/Status",
    "/etcdserverpb.Maintenance/HashKV",
    "/etcdserverpb.Maintenance/Snapshot",
    "/etcdserverpb.Auth/AuthStatus",
    "/etcdserverpb.Auth/UserGet",
    "/etcdserverpb.Auth/UserList",
    "/etcdserverpb.Auth/RoleGet",
    "/etcdserverpb.Auth/RoleList",
];

/// Number of token renewals for one request.
const TOKEN_RENEWALS: usize = 1;

#[derive(Clone)]
pub struct Session {
    shared: Arc<Shared>,
}

struct Shared {
    addresses: Vec<Address>,
    dialer: Dialer,
    login: Login,
    limits: Limits,
    debug: bool,
    state: Mutex<State>,
}

/// Greatest message sizes in bytes.
#[derive(Clone, Copy)]
pub struct Limits {
    pub send: usize,
    pub receive: usize,
}

struct State {
    /// The endpoint in use, or the one to try next.
    at: usize,
    channel: Option<Channel>,
    token: Option<HeaderValue>,
}

/// An open channel and the token to send with it.
struct Ready {
    at: usize,
    /// The endpoint as given by the user.
    endpoint: String,
    channel: Channel,
    token: Option<HeaderValue>,
}

/// Retry strategy for a failed request.
#[derive(Debug, PartialEq, Eq)]
enum Retry {
    None,
    NewToken,
    OtherEndpoint,
}

impl Session {
    pub(super) fn new(
        addresses: Vec<Address>,
        dialer: Dialer,
        login: Login,
        limits: Limits,
        debug: bool,
    ) -> Self {
        let state = Mutex::new(State { at: 0, channel: None, token: None });
        Self { shared: Arc::new(Shared { addresses, dialer, login, limits, debug, state }) }
    }

    /// Connects now, so that a connection error is reported before the first request.
    pub async fn ready(self) -> anyhow::Result<Self> {
        // Any other code comes from a server that refused the credentials.
        let failure = |status: Status| match status.code() {
            tonic::Code::Unavailable => anyhow::anyhow!(status.message().to_owned()),
            _ => Failure::new(Kind::Connection, status.message()).into(),
        };
        self.shared.ready().await.map_err(failure)?;
        Ok(self)
    }

    /// Discards the token, so that the next request gets a new one.
    pub async fn forget_token(&self) {
        self.shared.forget_token().await;
    }

    pub fn kv(&self) -> pb::kv_client::KvClient<Self> {
        pb::kv_client::KvClient::new(self.clone())
            .max_encoding_message_size(self.shared.limits.send)
            .max_decoding_message_size(self.shared.limits.receive)
    }

    pub fn watch(&self) -> pb::watch_client::WatchClient<Self> {
        pb::watch_client::WatchClient::new(self.clone())
            .max_decoding_message_size(self.shared.limits.receive)
    }

    pub fn lease(&self) -> pb::lease_client::LeaseClient<Self> {
        pb::lease_client::LeaseClient::new(self.clone())
            .max_decoding_message_size(self.shared.limits.receive)
    }

    pub fn cluster(&self) -> pb::cluster_client::ClusterClient<Self> {
        pb::cluster_client::ClusterClient::new(self.clone())
    }

    pub fn maintenance(&self) -> pb::maintenance_client::MaintenanceClient<Self> {
        pb::maintenance_client::MaintenanceClient::new(self.clone())
            .max_decoding_message_size(self.shared.limits.receive)
    }

    pub fn auth(&self) -> pb::auth_client::AuthClient<Self> {
        pb::auth_client::AuthClient::new(self.clone())
    }
}

impl Shared {
    /// Returns the current channel and token, or opens new ones. Tries every endpoint once.
    async fn ready(&self) -> Result<Ready, Status> {
        let mut state = self.state.lock().await;
        if state.channel.is_none() {
            let (at, channel) = self.connect(state.at).await?;
            (state.at, state.channel) = (at, Some(channel));
        }
        let Some(channel) = state.channel.clone() else {
            return Err(Status::unavailable("no endpoint is connected"));
        };
        if state.token.is_none() {
            state.token = self.log_in(channel.clone()).await?;
        }
        let endpoint = self.addresses[state.at].written.clone();
        Ok(Ready { at: state.at, endpoint, channel, token: state.token.clone() })
    }

    async fn connect(&self, first: usize) -> Result<(usize, Channel), Status> {
        let mut reasons = Vec::new();
        for at in (0..self.addresses.len()).map(|step| (first + step) % self.addresses.len()) {
            let address = &self.addresses[at];
            if self.debug {
                eprintln!("connecting to {}", address.written);
            }
            match self.dialer.connect(address).await {
                Ok(channel) => return Ok((at, channel)),
                Err(reason) => reasons.push(format!("{}: {reason}", address.written)),
            }
        }
        let hint = match crate::discover::may_be_unreadable() {
            true => "; a cluster that root started needs `sudo coracle ctl`",
            false => "",
        };
        Err(Status::unavailable(format!(
            "cannot connect to {}; is the store running there, and do the certificates belong \
             to it?{hint}",
            reasons.join("; ")
        )))
    }

    /// Authenticates and returns the token; `None` if the server has no authentication.
    async fn log_in(&self, channel: Channel) -> Result<Option<HeaderValue>, Status> {
        let token = match &self.login {
            Login::Anonymous => return Ok(None),
            Login::Token(token) => token.clone(),
            Login::User { name, password } => {
                let request =
                    pb::AuthenticateRequest { name: name.clone(), password: password.clone() };
                let mut client = pb::auth_client::AuthClient::new(channel);
                match client.authenticate(request).await {
                    Ok(response) => response.into_inner().token,
                    Err(status)
                        if Refusal::from_message(status.message()) == Some(Refusal::NotEnabled) =>
                    {
                        return Ok(None);
                    }
                    Err(status) => return Err(status),
                }
            }
        };
        let value = HeaderValue::try_from(token)
            .map_err(|_| Status::invalid_argument("the token is not made of visible characters"))?;
        Ok(Some(value))
    }

    /// Switches to the next endpoint, unless another request has done so already.
    async fn switch_endpoint(&self, at: usize) {
        let mut state = self.state.lock().await;
        if state.at == at {
            state.at = (at + 1) % self.addresses.len();
            state.channel = None;
        }
    }

    async fn forget_token(&self) {
        self.state.lock().await.token = None;
    }

    async fn send(&self, request: Request<Body>) -> Result<Response<Body>, Status> {
        if STREAMING_PATHS.contains(&request.uri().path()) {
            let ready = self.ready().await?;
            let answer = send_with(&ready, request).await;
            match retry_for_answer(&answer) {
                Retry::NewToken => self.forget_token().await,
                Retry::OtherEndpoint => self.switch_endpoint(ready.at).await,
                Retry::None => {}
            }
            return answer;
        }
        let (parts, body) = request.into_parts();
        let reads = READ_ONLY_PATHS.contains(&parts.uri.path());
        let body = body.collect().await?.to_bytes();
        let (mut renewals, mut moves) = (0, 0);
        loop {
            let ready = self.ready().await?;
            let again = Request::from_parts(parts.clone(), full_body(body.clone()));
            let answer = send_with(&ready, again).await;
            match retry_for_answer(&answer) {
                Retry::NewToken
                    if renewals < TOKEN_RENEWALS && matches!(self.login, Login::User { .. }) =>
                {
                    renewals += 1;
                    self.forget_token().await;
                }
                Retry::OtherEndpoint if reads && moves + 1 < self.addresses.len() => {
                    moves += 1;
                    self.switch_endpoint(ready.at).await;
                }
                Retry::OtherEndpoint => {
                    self.switch_endpoint(ready.at).await;
                    return answer;
                }
                Retry::NewToken | Retry::None => return answer,
            }
        }
    }
}

fn full_body(body: Bytes) -> Body {
    Body::new(Full::new(body))
}

async fn send_with(ready: &Ready, mut request: Request<Body>) -> Result<Response<Body>, Status> {
    if let Some(token) = &ready.token {
        request.headers_mut().insert("token", token.clone());
    }
    let mut channel = ready.channel.clone();
    let answer = async { channel.ready().await?.call(request).await };
    answer.await.map_err(|error| {
        Status::unavailable(format!(
            "the connection to {} failed: {}; does it speak TLS, does it want a client \
             certificate, or has it just stopped?",
            ready.endpoint,
            root_cause(&error)
        ))
    })
}

/// A failed connection is handled like an endpoint that answers `Unavailable`.
fn retry_for_answer(answer: &Result<Response<Body>, Status>) -> Retry {
    answer.as_ref().map_or(Retry::OtherEndpoint, |response| retry_for(response.headers()))
}

/// Reads the status from the headers, where it is if the answer has no body.
fn retry_for(headers: &HeaderMap) -> Retry {
    let Some(status) = Status::from_header_map(headers) else { return Retry::None };
    if status.code() == tonic::Code::Unavailable {
        return Retry::OtherEndpoint;
    }
    match Refusal::from_message(status.message()) {
        Some(Refusal::InvalidToken | Refusal::OldRevision | Refusal::UserEmpty) => Retry::NewToken,
        _ => Retry::None,
    }
}

impl Service<Request<Body>> for Session {
    type Response = Response<Body>;
    type Error = Status;
    type Future = Pin<Box<dyn Future<Output = Result<Response<Body>, Status>> + Send>>;

    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let shared = Arc::clone(&self.shared);
        Box::pin(async move { shared.send(request).await })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_refusal_has_its_retry() {
        let cases = [
            (Status::unauthenticated("etcdserver: invalid auth token"), Retry::NewToken),
            (Status::invalid_argument("etcdserver: user name is empty"), Retry::NewToken),
            (Status::unavailable("etcdserver: no leader"), Retry::OtherEndpoint),
            (Status::permission_denied("etcdserver: permission denied"), Retry::None),
        ];
        for (status, expected) in cases {
            let mut headers = HeaderMap::new();
            status.add_header(&mut headers).expect("a status can be a header");
            assert_eq!(retry_for(&headers), expected, "{status}");
        }
        assert_eq!(retry_for(&HeaderMap::new()), Retry::None);
    }
}
