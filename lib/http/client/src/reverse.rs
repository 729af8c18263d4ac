//! Reverse tunnels: connections to a host that cannot be dialled, through one that it has opened.
//!
//! The two ends speak HTTP/2 with their roles exchanged, and each connection is a `CONNECT` stream. The far end
//! ignores the address in the request, so a tunnel leads to one place only.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures::future::BoxFuture;
use http::{Request, Response, StatusCode};
use http_body_util::Empty;
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http2::SendRequest;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use crate::{Body, Stream};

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

/// The future that carries a tunnel, and ends with it.
pub type Carrier = BoxFuture<'static, hyper::Result<()>>;

/// The end that opens connections.
#[derive(Clone, Debug)]
pub struct ReverseTunnel(SendRequest<Body>);

impl ReverseTunnel {
    pub async fn accept(
        stream: impl AsyncRead + AsyncWrite + Send + 'static,
    ) -> hyper::Result<(Self, Carrier)> {
        Self::handshake(Stream::new(stream)).await
    }

    fn handshake(stream: Stream) -> BoxFuture<'static, hyper::Result<(Self, Carrier)>> {
        Box::pin(async move {
            let (sender, connection) =
                hyper::client::conn::http2::Builder::new(TokioExecutor::new())
                    .timer(TokioTimer::new())
                    .keep_alive_interval(PING_INTERVAL)
                    .keep_alive_timeout(PING_TIMEOUT)
                    .keep_alive_while_idle(true)
                    .initial_stream_window_size(STREAM_WINDOW)
                    .initial_connection_window_size(CONNECTION_WINDOW)
                    .handshake(TokioIo::new(stream))
                    .await?;
            Ok((Self(sender), Box::pin(connection) as Carrier))
        })
    }

    pub(crate) async fn open(mut self) -> io::Result<Stream> {
        let opening = async {
            let request =
                Request::connect("tunnel:1").body(Body::empty()).map_err(io::Error::other)?;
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
pub fn offer(stream: impl AsyncRead + AsyncWrite + Send + 'static, target: SocketAddr) -> Carrier {
    join_connections(Stream::new(stream), target)
}

fn join_connections(stream: Stream, target: SocketAddr) -> Carrier {
    let join = move |request: Request<Incoming>| async move {
        let Ok(mut local) = TcpStream::connect(target).await else {
            return Response::builder().status(StatusCode::BAD_GATEWAY).body(Empty::<Bytes>::new());
        };
        base::task::spawn_for_result(async move {
            local.set_nodelay(true).ok()?;
            let mut remote =
                relay::Buffered::new(TokioIo::new(hyper::upgrade::on(request).await.ok()?));
            relay::relay(&mut remote, &mut local).await.ok()
        });
        Ok(Response::new(Empty::new()))
    };
    let connection = hyper::server::conn::http2::Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .max_concurrent_streams(MAX_STREAMS)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .serve_connection(TokioIo::new(stream), hyper::service::service_fn(join));
    Box::pin(connection)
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
