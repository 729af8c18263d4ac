//! One attempt to send a request to one endpoint, in the protocol of its backend.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use futures::FutureExt;
use http::header::{HOST, TE};
use http::request::Parts;
use http::uri::PathAndQuery;
use http::{HeaderValue, Request, Response, StatusCode, Uri, Version};
use http_client::Stream;
use hyper::body::{Body, Incoming};
use hyper::client::conn::{TrySendError, http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::task::coop::unconstrained;

use crate::dial::{Dialer, NewSocket};
use crate::download::Download;
use crate::driver::Driver;
use crate::heads::{MAX_HEAD_BYTES, MAX_RESPONSE_HEADERS};
use crate::memory::{Holder, Ledger, STREAM_WINDOW};
use crate::pool::{Link, Place, Pool, Sender};
use crate::tls::BackendTls;
use crate::upload::Upload;

/// Bytes of an upload that wait for the window of an HTTP/2 endpoint.
const HTTP2_SEND_BYTES: usize = 32 << 10;

#[derive(Clone, Copy)]
pub struct Timeouts {
    pub connect: Duration,
    /// Of a pause in an upload.
    pub send: Duration,
    /// Of the wait for an answer's head after the upload.
    pub read: Duration,
}

impl Timeouts {
    pub const USUAL: Self = Self {
        connect: Duration::from_secs(5),
        send: Duration::from_secs(300),
        read: Duration::from_secs(300),
    };
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Scheme {
    #[default]
    Http,
    Https,
    Grpc,
    Grpcs,
}

impl Scheme {
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        match text.to_ascii_uppercase().as_str() {
            "HTTP" => Ok(Self::Http),
            "HTTPS" => Ok(Self::Https),
            "GRPC" => Ok(Self::Grpc),
            "GRPCS" => Ok(Self::Grpcs),
            _ => Err("HTTP, HTTPS, GRPC or GRPCS"),
        }
    }

    pub fn has_tls(self) -> bool {
        matches!(self, Self::Https | Self::Grpcs)
    }

    pub fn is_http2(self) -> bool {
        matches!(self, Self::Grpc | Self::Grpcs)
    }

    fn url(self, authority: &[u8], target: &PathAndQuery) -> Result<Uri, Failure> {
        let url = Uri::builder().scheme(if self.has_tls() { "https" } else { "http" });
        let url = url.authority(authority).path_and_query(target.clone()).build();
        url.map_err(|error| Failure::broken(&error))
    }
}

/// The properties of a connection, apart from its endpoint.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Way {
    pub scheme: Scheme,
    /// Named in the handshake of TLS.
    pub server_name: Option<Arc<str>>,
    /// Without it, TLS accepts any certificate.
    pub tls: Option<BackendTls>,
}

/// A failed attempt, with its cause for the log.
pub enum Failure {
    /// No connection came about, so the endpoint has seen nothing.
    Unreached(String),
    Broken(String),
}

impl Failure {
    fn unreached(error: &(dyn std::error::Error + 'static)) -> Self {
        Self::Unreached(base::error::chain(error))
    }

    fn broken(error: &(dyn std::error::Error + 'static)) -> Self {
        Self::Broken(base::error::chain(error))
    }

    pub fn cause(&self) -> &str {
        let (Self::Unreached(cause) | Self::Broken(cause)) = self;
        cause
    }
}

/// The mark of a socket's packets, for the node's firewall.
pub type Mark = u32;

/// The server for one attempt.
#[derive(Clone, Copy)]
pub struct Peer<'a> {
    pub way: &'a Way,
    pub endpoint: SocketAddr,
    /// Requests with different marks never share a connection.
    pub mark: Option<Mark>,
    pub connect_timeout: Duration,
}

pub struct Transport {
    /// Counts the connections to endpoints, and those of clients.
    pub ledger: Arc<Ledger>,
    dialer: Dialer,
    pool: Pool,
}

impl Transport {
    pub fn new(new_socket: NewSocket, ledger: Arc<Ledger>) -> Self {
        Self { dialer: Dialer::new(new_socket, ledger.clone()), ledger, pool: Pool::default() }
    }

    /// `head` needs a `Host` header, and has only the path and the query as its URI.
    ///
    /// The future is boxed, so that hyper's client is compiled with this crate's optimization.
    pub fn send<'a>(
        &'a self,
        peer: Peer<'a>,
        head: &'a Parts,
        upload: &'a Upload,
    ) -> BoxFuture<'a, Result<Response<Download>, Failure>> {
        Box::pin(self.attempt(peer, head, upload))
    }

    async fn attempt(
        &self,
        peer: Peer<'_>,
        head: &Parts,
        upload: &Upload,
    ) -> Result<Response<Download>, Failure> {
        let place = Place::new(peer);
        let mut request = message(peer, head, upload)?;
        let (answer, link) = loop {
            let idle = self.pool.take(&place);
            let was_idle = idle.is_some();
            let mut link = match idle {
                Some(link) => link,
                None => Box::pin(self.open(peer)).await?,
            };
            if let Some(holder) = Holder::current() {
                holder.set_endpoint_scheme(peer.way.scheme);
                link.gauge.set_owner(Some(holder));
            }
            match exchange(&mut link, request).await {
                Ok(answer) => break (answer, link),
                // An idle connection has ended before it took the request.
                Err(mut error) => match error.take_message() {
                    Some(unsent) if was_idle => request = unsent,
                    Some(_) => return Err(Failure::unreached(&error.into_error())),
                    None => return Err(Failure::broken(&error.into_error())),
                },
            }
        };
        // An upgrade, and an upload that goes on, must not depend on somebody reading the answer.
        if answer.status() == StatusCode::SWITCHING_PROTOCOLS || !upload.is_end_stream() {
            link.detach();
            return Ok(answer.map(|body| Download::new(body, None)));
        }
        Ok(answer.map(|body| Download::new(body, Some((link, self.pool.clone(), place)))))
    }

    async fn open(&self, peer: Peer<'_>) -> Result<Link, Failure> {
        let (stream, gauge) =
            self.dialer.dial(peer).await.map_err(|error| Failure::unreached(&error))?;
        let opened = handshake(TokioIo::new(stream), peer.way.scheme).await;
        Ok(Link { sender: opened.map_err(|error| Failure::unreached(&error))?, gauge })
    }

    /// A connection without HTTP, to which the calling task relays its client.
    pub async fn connect(&self, peer: Peer<'_>) -> Result<Box<dyn http_server::Socket>, Failure> {
        if let Some(holder) = Holder::current() {
            holder.begin_tunnel();
        }
        self.dialer.dial_for_relay(peer).await.map_err(|error| Failure::unreached(&error))
    }
}

async fn handshake(stream: TokioIo<Stream>, scheme: Scheme) -> hyper::Result<Sender> {
    if scheme.is_http2() {
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder.initial_stream_window_size(STREAM_WINDOW).max_send_buf_size(HTTP2_SEND_BYTES);
        builder.max_header_list_size(MAX_HEAD_BYTES);
        let (sender, connection) = builder.handshake::<_, Upload>(stream).await?;
        base::task::spawn(connection.map(log_end));
        return Ok(Sender::Http2(sender));
    }
    let mut builder = http1::Builder::new();
    builder.max_buf_size(MAX_HEAD_BYTES as usize).max_headers(MAX_RESPONSE_HEADERS);
    builder.preserve_header_case(true);
    let (sender, connection) = builder.handshake::<_, Upload>(stream).await?;
    Ok(Sender::Http1(sender, Driver::new(connection.with_upgrades().map(drop).boxed())))
}

fn message(peer: Peer<'_>, head: &Parts, upload: &Upload) -> Result<Request<Upload>, Failure> {
    let (mut request, scheme) = (Request::new(upload.clone()), peer.way.scheme);
    (*request.method_mut(), *request.uri_mut()) = (head.method.clone(), head.uri.clone());
    *request.headers_mut() = head.headers.clone();
    // They have the spelling of the headers' names.
    *request.extensions_mut() = head.extensions.clone();
    if scheme.is_http2() {
        let incomplete = || Failure::Broken("the request has no host or no path".to_owned());
        let host = request.headers_mut().remove(HOST).ok_or_else(incomplete)?;
        let target = head.uri.path_and_query().ok_or_else(incomplete)?;
        *request.uri_mut() = scheme.url(host.as_bytes(), target)?;
        *request.version_mut() = Version::HTTP_2;
        request.headers_mut().insert(TE, HeaderValue::from_static("trailers"));
    }
    Ok(request)
}

#[expect(clippy::result_large_err, reason = "hyper returns the request that it has not sent")]
async fn exchange(
    link: &mut Link,
    request: Request<Upload>,
) -> Result<Response<Incoming>, TrySendError<Request<Upload>>> {
    match &mut link.sender {
        Sender::Http1(sender, driver) => {
            let mut answer = pin!(unconstrained(sender.try_send_request(request)));
            poll_fn(|context| driver.poll(context, |context| answer.as_mut().poll(context))).await
        }
        Sender::Http2(sender) => sender.try_send_request(request).await,
    }
}

fn log_end(result: hyper::Result<()>) {
    if let Err(error) = result {
        tracing::debug!(%error, "an outgoing connection ended");
    }
}
