//! A connection of any transport.

use std::io::{IoSlice, Result};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::{Body, Error};

trait Transport: AsyncRead + AsyncWrite + Send {}
impl<T: AsyncRead + AsyncWrite + Send> Transport for T {}

pub struct Stream {
    transport: Pin<Box<dyn Transport>>,
    /// True if TLS has negotiated HTTP/2.
    pub(crate) is_http2: bool,
    /// True if a proxy reads the requests, which then name their whole URL.
    pub(crate) is_forwarded: bool,
}

/// True once a response has come on a connection.
#[derive(Clone, Default)]
pub(crate) struct HasAnswered(pub Arc<AtomicBool>);

impl Stream {
    pub fn new(transport: impl AsyncRead + AsyncWrite + Send + 'static) -> Self {
        Self { transport: Box::pin(transport), is_http2: false, is_forwarded: false }
    }

    /// Sends one request over HTTP/1. The connection ends with the response, or is upgraded. The request goes as it
    /// is, so it needs a `Host` header.
    pub fn send_once(
        self,
        request: Request<Body>,
    ) -> BoxFuture<'static, std::result::Result<Response<Incoming>, Error>> {
        Box::pin(async move {
            let (mut sender, connection) = http1::handshake(TokioIo::new(self)).await?;
            base::task::spawn(connection.with_upgrades().map(log_end));
            Ok(sender.send_request(request).await?)
        })
    }
}

pub(crate) fn log_end(result: hyper::Result<()>) {
    if let Err(error) = result {
        tracing::debug!(%error, "an outgoing connection ended");
    }
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        let connected = Connected::new().proxy(self.is_forwarded).extra(HasAnswered::default());
        if self.is_http2 { connected.negotiated_h2() } else { connected }
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context,
        buffer: &mut ReadBuf,
    ) -> Poll<Result<()>> {
        self.transport.as_mut().poll_read(cx, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context, bytes: &[u8]) -> Poll<Result<usize>> {
        self.transport.as_mut().poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context,
        slices: &[IoSlice],
    ) -> Poll<Result<usize>> {
        self.transport.as_mut().poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.transport.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context) -> Poll<Result<()>> {
        self.transport.as_mut().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context) -> Poll<Result<()>> {
        self.transport.as_mut().poll_shutdown(cx)
    }
}
