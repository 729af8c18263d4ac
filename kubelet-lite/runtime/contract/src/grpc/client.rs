//! Calls over one HTTP/2 connection, which is made on first use and again after a loss.

use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http::header::{CONTENT_TYPE, TE};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http2::{SendRequest, handshake};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use rustix::fs::{Mode, OFlags};
use tokio::net::UnixStream;

use super::{Code, Status, frame};

/// `grpc-timeout` has eight digits at most.
const MAX_TIMEOUT_SECONDS: u64 = 99_999_999;

type Sender = SendRequest<Full<Bytes>>;

/// Clones share the connection.
#[derive(Clone, Debug)]
pub struct Client {
    socket: PathBuf,
    sender: Arc<Mutex<Option<Sender>>>,
}

impl Client {
    pub fn new(socket: impl Into<PathBuf>) -> Self {
        Self { socket: socket.into(), sender: Arc::default() }
    }

    pub fn socket(&self) -> &Path {
        &self.socket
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
        self.open(method, request.encode_to_vec(), None).await
    }

    async fn exchange(
        &self,
        method: &str,
        request: Vec<u8>,
        timeout: Duration,
    ) -> Result<Bytes, Status> {
        let call = Box::pin(async {
            let mut stream = self.open(method, request, Some(timeout)).await?;
            match (stream.next_frame().await?, stream.next_frame().await?) {
                (Some(answer), None) => Ok(answer),
                _ => Err(Status::new(Code::Internal, "the response is not a single message")),
            }
        });
        let late = |_| Status::new(Code::DeadlineExceeded, "context deadline exceeded");
        tokio::time::timeout(timeout, call).await.map_err(late)?
    }

    async fn open(
        &self,
        method: &str,
        message: Vec<u8>,
        timeout: Option<Duration>,
    ) -> Result<Stream, Status> {
        let mut request = http::Request::post(format!("http://localhost{method}"))
            .header(CONTENT_TYPE, "application/grpc")
            .header(TE, "trailers");
        if let Some(timeout) = timeout {
            let seconds = timeout.as_secs().saturating_add(1).min(MAX_TIMEOUT_SECONDS);
            request = request.header("grpc-timeout", format!("{seconds}S"));
        }
        let request = request.body(Full::new(frame::encode(&message)));
        let request = request.map_err(|error| Status::new(Code::Internal, error))?;
        let response = self.connect().await?.send_request(request).await;
        let (head, body) = response.map_err(|error| self.unavailable(&error))?.into_parts();
        let ended = Status::read(&head.headers).transpose()?.is_some();
        if !head.status.is_success() {
            return Err(self.unavailable(&format_args!("HTTP status {}", head.status)));
        }
        Ok(Stream { body, buffer: BytesMut::new(), ended })
    }

    async fn connect(&self) -> Result<Sender, Status> {
        let open = self.sender().clone().filter(|sender| !sender.is_closed());
        if let Some(sender) = open {
            return Ok(sender);
        }
        let socket = dial(&self.socket).await;
        let socket = TokioIo::new(socket.map_err(|error| self.unavailable(&error))?);
        let connected = handshake(TokioExecutor::new(), socket).await;
        let (sender, connection) = connected.map_err(|error| self.unavailable(&error))?;
        tokio::spawn(connection); // Ends with its last sender and stream.
        Ok(self.sender().insert(sender).clone())
    }

    fn sender(&self) -> MutexGuard<'_, Option<Sender>> {
        self.sender.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn unavailable(&self, cause: &dyn std::fmt::Display) -> Status {
        let socket = self.socket.display();
        Status::new(Code::Unavailable, format!("connection error: {socket}: {cause}"))
    }
}

/// The answers of a call. Dropping it cancels the call.
pub struct Stream {
    body: Incoming,
    buffer: BytesMut,
    ended: bool,
}

impl Stream {
    /// The next answer, or `None` after a successful end. Cancel safe.
    pub async fn message<R: Message + Default>(&mut self) -> Result<Option<R>, Status> {
        self.next_frame().await?.map(parse).transpose()
    }

    async fn next_frame(&mut self) -> Result<Option<Bytes>, Status> {
        loop {
            let message = frame::decode(&mut self.buffer)?;
            if message.is_some() || (self.ended && self.buffer.is_empty()) {
                return Ok(message);
            }
            let cut_off = || Status::new(Code::Internal, "the response is cut off");
            let frame = self.body.frame().await.ok_or_else(cut_off)?;
            let frame = frame.map_err(|error| Status::new(Code::Unavailable, error))?;
            match frame.data_ref() {
                Some(data) => self.buffer.extend_from_slice(data),
                None => {
                    frame.trailers_ref().and_then(Status::read).ok_or_else(cut_off)??;
                    self.ended = true;
                }
            }
        }
    }
}

/// Connects through a descriptor: in a deep data directory the path is too long for an address.
async fn dial(socket: &Path) -> std::io::Result<UnixStream> {
    let file = rustix::fs::open(socket, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?;
    let address = format!("/proc/self/fd/{}", file.as_raw_fd());
    UnixStream::connect(address).await
}

fn parse<R: Message + Default>(message: Bytes) -> Result<R, Status> {
    R::decode(message).map_err(|error| Status::new(Code::Internal, error))
}
