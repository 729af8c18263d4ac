//! Reverse tunnels: connections to a host that cannot be dialled, through one that it has opened.
//!
//! The two ends speak HTTP/2 with their roles exchanged, and each connection is a `CONNECT` stream. The far end
//! ignores the address in the request, so a tunnel leads to one place only.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use http::{Request, Response, StatusCode};
use http_body_util::Empty;
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http2::SendRequest;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use crate::Stream;

/// The value of the `Upgrade` header.
pub const PROTOCOL: &str = "coracle-tunnel";
/// Short enough for routers that forget a silent connection after a minute.
const PING_INTERVAL: Duration = Duration::from_secs(20);
const PING_TIMEOUT: Duration = Duration::from_secs(15);
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_STREAMS: u32 = 1024;
const STREAM_WINDOW: u32 = 512 << 10;
/// Room for all streams, so that readers who pause hold up no others.
const CONNECTION_WINDOW: u32 = MAX_STREAMS * STREAM_WINDOW;

/// The end that opens connections.
#[derive(Clone, Debug)]
pub struct ReverseTunnel(SendRequest<Empty<Bytes>>);

impl ReverseTunnel {
    /// Also returns the future that carries the tunnel, and ends with it.
    pub async fn accept<T>(
        stream: T,
    ) -> hyper::Result<(Self, impl Future<Output = hyper::Result<()>>)>
    where
        T: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let (sender, connection) = hyper::client::conn::http2::Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(PING_TIMEOUT)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .handshake(TokioIo::new(stream))
            .await?;
        Ok((Self(sender), connection))
    }

    pub(crate) async fn open(mut self) -> io::Result<Stream> {
        let opening = async {
            let request =
                Request::connect("tunnel:1").body(Empty::new()).map_err(io::Error::other)?;
            let response = self.0.send_request(request).await.map_err(io::Error::other)?;
            if response.status() != StatusCode::OK {
                return Err(io::ErrorKind::ConnectionRefused.into());
            }
            Ok(Stream::new(TokioIo::new(
                hyper::upgrade::on(response).await.map_err(io::Error::other)?,
            )))
        };
        tokio::time::timeout(OPEN_TIMEOUT, opening).await?
    }
}

/// The far end: joins each connection to `target`, until the tunnel ends.
pub async fn offer<T>(stream: T, target: SocketAddr) -> hyper::Result<()>
where
    T: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let join = move |request: Request<Incoming>| async move {
        let Ok(mut local) = TcpStream::connect(target).await else {
            return Response::builder().status(StatusCode::BAD_GATEWAY).body(Empty::<Bytes>::new());
        };
        tokio::spawn(async move {
            local.set_nodelay(true).ok()?;
            let mut remote = TokioIo::new(hyper::upgrade::on(request).await.ok()?);
            tokio::io::copy_bidirectional(&mut remote, &mut local).await.ok()
        });
        Ok(Response::new(Empty::new()))
    };
    hyper::server::conn::http2::Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .max_concurrent_streams(MAX_STREAMS)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .serve_connection(TokioIo::new(stream), hyper::service::service_fn(join))
        .await
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;
    use crate::{Connector, Proxy};

    #[tokio::test]
    async fn every_address_leads_to_the_one_target() -> Result<(), tower::BoxError> {
        let target = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        let (near, far) = tokio::io::duplex(4096);
        tokio::spawn(offer(far, target.local_addr()?));
        let (tunnel, carrying) = ReverseTunnel::accept(near).await?;
        tokio::spawn(carrying);
        let mut stream =
            Connector::new(Proxy::Never).tunnels(vec![tunnel]).open("127.0.0.1", 1).await?;
        stream.write_all(b"ping").await?;
        let mut received = [0; 4];
        target.accept().await?.0.read_exact(&mut received).await?;
        assert_eq!(&received, b"ping");
        Ok(())
    }
}
