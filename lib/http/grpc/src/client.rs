//! Calls over one HTTP/2 connection, which is made on first use and again after a loss.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use base::task::BoxFuture;
use bytes::Bytes;
use http::{HeaderMap, Uri};
use http_client::{Body, Connector};
use hyper::client::conn::http2::SendRequest;
use prost::Message;

use crate::codec::Raw;
use crate::{Code, Status};

/// `grpc-timeout` has eight digits at most.
const MAX_TIMEOUT_SECONDS: u64 = 99_999_999;
/// The limit of upstream's kubelet.
const MAX_MESSAGE_BYTES: usize = 16 << 20;

/// Clones share the connection.
#[derive(Clone, Debug)]
pub struct Client {
    connector: Connector,
    origin: Uri,
    /// Sent with every call.
    pub headers: HeaderMap,
    pub max_message_bytes: usize,
    sender: Arc<Mutex<Option<SendRequest<Body>>>>,
}

impl Client {
    /// A client of the server on a Unix socket.
    pub fn new(socket: impl Into<PathBuf>) -> Self {
        Self::at(Uri::from_static("http://localhost"), Connector::unix(socket))
    }

    pub fn at(origin: Uri, connector: Connector) -> Self {
        let (headers, sender) = Default::default();
        Self { connector, origin, headers, max_message_bytes: MAX_MESSAGE_BYTES, sender }
    }

    /// Empty for a server on TCP.
    pub fn socket(&self) -> &Path {
        self.connector.socket().unwrap_or(Path::new(""))
    }

    /// Calls `/package.Service/Method`. `()` stands for a message without fields of interest.
    pub async fn unary<R: Message + Default>(
        &self,
        method: &str,
        request: &impl Message,
        timeout: Duration,
    ) -> Result<R, Status> {
        parse(self.exchange(method, request.encode_to_vec(), timeout).await?)
    }

    /// Starts a call with many answers. It has no time limit, and may not return before the first
    /// answer: Go's servers hold their headers back until then.
    pub async fn stream(&self, method: &str, request: &impl Message) -> Result<Stream, Status> {
        self.open(method, request.encode_to_vec(), self.headers.clone()).await
    }

    /// Connects unless there is a connection. Calls do so themselves.
    pub async fn connect(&self) -> Result<SendRequest<Body>, http_client::Error> {
        let open = self.sender().clone().filter(|sender| !sender.is_closed());
        if let Some(sender) = open {
            return Ok(sender);
        }
        let sender = self.connector.http2(&self.origin).await?;
        Ok(self.sender().insert(sender).clone())
    }

    fn exchange<'a>(
        &'a self,
        method: &'a str,
        request: Vec<u8>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Bytes, Status>> {
        let seconds = timeout.as_secs().saturating_add(1).min(MAX_TIMEOUT_SECONDS);
        let mut headers = self.headers.clone();
        headers.insert("grpc-timeout", format!("{seconds}S").parse().expect("digits and a letter"));
        let call = async move {
            let mut stream = self.open(method, request, headers).await?;
            match (stream.next().await?, stream.next().await?) {
                (Some(answer), None) => Ok(answer),
                _ => Err(Status::new(Code::Internal, "the response is not a single message")),
            }
        };
        let late = |_| Status::new(Code::DeadlineExceeded, "context deadline exceeded");
        Box::pin(async move { tokio::time::timeout(timeout, call).await.map_err(late)? })
    }

    fn open<'a>(
        &'a self,
        method: &'a str,
        message: Vec<u8>,
        headers: HeaderMap,
    ) -> BoxFuture<'a, Result<Stream, Status>> {
        Box::pin(async move {
            let method = method.parse().map_err(|error| Status::new(Code::Internal, error))?;
            let mut sender = self.connect().await.map_err(|error| Status::unavailable(&error))?;
            let connection =
                tower::service_fn(move |mut request: http::Request<tonic::body::Body>| {
                    request.headers_mut().extend(headers.clone());
                    sender.send_request(request.map(Body::new))
                });
            let mut grpc = tonic::client::Grpc::with_origin(connection, self.origin.clone())
                .max_decoding_message_size(self.max_message_bytes);
            let response = grpc.server_streaming(tonic::Request::new(message.into()), method, Raw);
            Ok(Stream(response.await.map_err(Status::of)?.into_inner()))
        })
    }

    fn sender(&self) -> MutexGuard<'_, Option<SendRequest<Body>>> {
        self.sender.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The answers of a call. Dropping it cancels the call.
pub struct Stream(tonic::Streaming<Bytes>);

impl Stream {
    /// The next answer, or `None` after a successful end. Cancel safe.
    pub async fn message<R: Message + Default>(&mut self) -> Result<Option<R>, Status> {
        self.next().await?.map(parse).transpose()
    }

    async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        self.0.message().await.map_err(Status::of)
    }
}

fn parse<R: Message + Default>(message: Bytes) -> Result<R, Status> {
    R::decode(message).map_err(|error| Status::new(Code::Internal, error))
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use hyper_util::rt::{TokioExecutor, TokioIo};
    use tokio::net::UnixListener;

    use super::*;

    /// Serves one connection, and echoes each message but an empty one.
    async fn serve(listener: &UnixListener) {
        let echo = tower::service_fn(|request: tonic::Request<Bytes>| {
            std::future::ready(match request.into_inner() {
                message if message.is_empty() => Err(tonic::Status::cancelled("100% gone")),
                message => Ok(tonic::Response::new(message)),
            })
        });
        let service = hyper::service::service_fn(move |request| async move {
            Ok::<_, Infallible>(tonic::server::Grpc::new(Raw).unary(echo, request).await)
        });
        let stream = TokioIo::new(listener.accept().await.unwrap().0);
        let server = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
        server.serve_connection(stream, service).await.unwrap();
    }

    #[tokio::test]
    async fn failures_have_gos_codes_and_a_lost_connection_is_made_again() {
        let directory = tempfile::tempdir().unwrap();
        let (short, long) = (directory.path().join("s"), directory.path().join("s".repeat(200)));
        let client = Client { max_message_bytes: 8, ..Client::new(&long) };
        let call = async |text: &str| {
            client.unary::<String>("/a.B/C", &text.to_owned(), Duration::MAX).await
        };
        assert_eq!(call("one").await.unwrap_err().code, Code::Unavailable);
        let listener = UnixListener::bind(&short).unwrap();
        std::fs::rename(short, long).unwrap();
        for _ in 0..2 {
            let calls = async { (call("one").await, call("").await, call("too long").await) };
            let (echoed, refused, large) = tokio::select! {
                results = calls => results,
                () = serve(&listener) => unreachable!("the client stays"),
            };
            assert_eq!(echoed.unwrap(), "one");
            assert_eq!(
                refused.unwrap_err().to_string(),
                "rpc error: code = Canceled desc = 100% gone"
            );
            assert_eq!(large.unwrap_err().code, Code::ResourceExhausted);
            assert_eq!(call("lost").await.unwrap_err().code, Code::Unavailable);
            while client.sender().as_ref().is_some_and(|sender| !sender.is_closed()) {
                tokio::task::yield_now().await;
            }
        }
    }
}
