//! Requests over pooled connections, and the bounded reading of responses.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use http::header::PROXY_AUTHORIZATION;
use http::{Extensions, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioTimer};

use crate::error::PoolError;
use crate::stream::HasAnswered;
use crate::url::is_https;
use crate::{Body, Connector, Error};

/// As in Go.
const IDLE_TIMEOUT: Duration = Duration::from_secs(90);
const MAX_IDLE_PER_SERVER: usize = 32;

/// Bounds of a whole exchange.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub timeout: Duration,
    pub response_bytes: usize,
}

/// Clones share the connections. Redirects are returned like other responses.
#[derive(Clone, Debug)]
pub struct Client {
    pool: legacy::Client<Connector, Body>,
    connector: Connector,
}

impl Client {
    pub fn new(connector: Connector) -> Self {
        let pool = legacy::Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .pool_max_idle_per_host(MAX_IDLE_PER_SERVER)
            .build(connector.clone());
        Self { pool, connector }
    }

    /// A client with the same settings and no connections yet.
    pub fn fresh(&self) -> Self {
        Self::new(self.connector.clone())
    }

    /// Returns with the head of the response, and has no time limit after the connection.
    pub fn send(
        &self,
        request: Request<Full<Bytes>>,
    ) -> BoxFuture<'_, Result<Response<Incoming>, Error>> {
        Box::pin(self.exchange(request.map(Body::new)))
    }

    async fn exchange(&self, mut request: Request<Body>) -> Result<Response<Incoming>, Error> {
        if !is_https(request.uri())
            && let Some(proxy) = self.connector.proxies.find(request.uri())
            && let Some(credentials) = proxy.basic_auth()
        {
            request.headers_mut().insert(PROXY_AUTHORIZATION, credentials.clone());
        }
        let response = self.pool.request(request).await.map_err(classify)?;
        if let Some(HasAnswered(flag)) = response.extensions().get() {
            flag.store(true, Relaxed);
        }
        Ok(response)
    }

    /// The whole response, of any status.
    pub fn fetch(
        &self,
        request: Request<Bytes>,
        limits: Limits,
    ) -> BoxFuture<'_, Result<Response<Bytes>, Error>> {
        Box::pin(async move {
            let exchange = async {
                let (head, body) = self.send(request.map(Full::new)).await?.into_parts();
                let body = read_up_to(body, limits.response_bytes.saturating_add(1)).await?;
                match body.len() > limits.response_bytes {
                    true => Err(Error::TooLarge(limits.response_bytes)),
                    false => Ok(Response::from_parts(head, body)),
                }
            };
            let late = |_| Error::Timeout(limits.timeout);
            tokio::time::timeout(limits.timeout, exchange).await.map_err(late)?
        })
    }
}

fn classify(error: legacy::Error) -> Error {
    let mut extras = Extensions::new();
    if let Some(connection) = error.connect_info() {
        connection.get_extras(&mut extras);
    }
    match extras.get() {
        Some(HasAnswered(flag)) if flag.load(Relaxed) => Error::Stale(PoolError(error)),
        _ => Error::Pooled(PoolError(error)),
    }
}

/// The first `limit` bytes of the body.
pub async fn read_up_to(mut body: Incoming, limit: usize) -> Result<Bytes, Error> {
    let mut bytes = Vec::new();
    while bytes.len() < limit
        && let Some(frame) = body.frame().await
    {
        bytes.extend_from_slice(&frame?.into_data().unwrap_or_default());
    }
    bytes.truncate(limit);
    Ok(bytes.into())
}
