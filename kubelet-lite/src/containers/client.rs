//! Client of a pod's shim.

use std::collections::HashMap;
use std::io;
use std::os::unix::net::UnixStream as StdStream;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::oneshot;

use super::directory::SHIM_SOCKET;
use super::protocol::{Decoder, ExitEvent, Frame, Reply, Request};

/// Timeout of a request. A shim answers in milliseconds, unless a start waits for a slow disk or the
/// pod's end for its processes.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, thiserror::Error)]
pub(crate) enum ShimError {
    #[error("the pod's shim has exited")]
    Disconnected,
    #[error("the pod's shim did not answer within {} s", TIMEOUT.as_secs())]
    Timeout,
    #[error("{0}")]
    Refused(String),
    #[error("unexpected reply of the pod's shim")]
    UnexpectedReply,
}

/// Receives a shim's exit events in order, and `None` once the connection has closed.
pub(crate) type Listener = Box<dyn Fn(Option<ExitEvent>) + Send + Sync>;

/// A connection to a shim. Dropping it closes the connection; the shim goes on.
#[derive(Debug)]
pub(crate) struct ShimClient {
    writer: tokio::sync::Mutex<OwnedWriteHalf>,
    waiting: Arc<Pending>,
    reader: tokio::task::AbortHandle,
}

/// Senders of the replies that are awaited, by request id; `None` once the connection has closed.
type Pending = Mutex<Option<HashMap<u64, oneshot::Sender<Reply>>>>;

impl ShimClient {
    /// Connects to the shim of a sandbox directory. The path of its socket may exceed the limit
    /// for Unix sockets, so it is given relative to a descriptor of the directory.
    pub(crate) async fn connect(directory: &Path, listener: Listener) -> io::Result<Self> {
        use std::os::fd::AsRawFd;
        let directory = std::fs::File::open(directory)?;
        let path = format!("/proc/self/fd/{}/{SHIM_SOCKET}", directory.as_raw_fd());
        Ok(Self::over(UnixStream::connect(path).await?, listener))
    }

    pub(crate) fn from_std(stream: StdStream, listener: Listener) -> io::Result<Self> {
        stream.set_nonblocking(true)?;
        Ok(Self::over(UnixStream::from_std(stream)?, listener))
    }

    fn over(stream: UnixStream, listener: Listener) -> Self {
        let (reader, writer) = stream.into_split();
        let waiting: Arc<Pending> = Arc::new(Mutex::new(Some(HashMap::new())));
        let reader = tokio::spawn(read(reader, waiting.clone(), listener)).abort_handle();
        Self { writer: tokio::sync::Mutex::new(writer), waiting, reader }
    }

    /// Sends a request and waits for its reply.
    pub(crate) async fn call(&self, request: Request) -> Result<Reply, ShimError> {
        use std::sync::atomic::{AtomicU64, Ordering};
        static IDS: AtomicU64 = AtomicU64::new(1);
        let id = IDS.fetch_add(1, Ordering::Relaxed);
        let (sender, receiver) = oneshot::channel();
        lock(&self.waiting).as_mut().ok_or(ShimError::Disconnected)?.insert(id, sender);
        let frame = Frame::Request { id, request }.encode();
        let sent = self.writer.lock().await.write_all(&frame).await;
        if sent.is_err() {
            return Err(ShimError::Disconnected);
        }
        let answered = tokio::time::timeout(TIMEOUT, receiver).await;
        match answered {
            Ok(Ok(Reply::Failed { reason })) => Err(ShimError::Refused(reason)),
            Ok(Ok(reply)) => Ok(reply),
            Ok(Err(_)) => Err(ShimError::Disconnected),
            Err(_) => {
                if let Some(waiting) = lock(&self.waiting).as_mut() {
                    waiting.remove(&id);
                }
                Err(ShimError::Timeout)
            }
        }
    }
}

impl Drop for ShimClient {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

async fn read(mut stream: OwnedReadHalf, waiting: Arc<Pending>, listener: Listener) {
    let mut decoder = Decoder::default();
    let mut buffer = vec![0; 4096];
    'connection: while let Ok(read) = stream.read(&mut buffer).await {
        if read == 0 {
            break;
        }
        decoder.push(&buffer[..read]);
        loop {
            match decoder.next() {
                Ok(Some(Frame::Reply { id, reply })) => {
                    let sender = lock(&waiting).as_mut().and_then(|waiting| waiting.remove(&id));
                    if let Some(sender) = sender {
                        let _ = sender.send(reply);
                    }
                }
                Ok(Some(Frame::Exit(end))) => listener(Some(end)),
                Ok(Some(Frame::Request { .. })) => {}
                Ok(None) => break,
                Err(_) => break 'connection,
            }
        }
    }
    *lock(&waiting) = None; // Dropped senders fail the requests that still wait.
    listener(None);
}

fn lock(waiting: &Pending) -> MutexGuard<'_, Option<HashMap<u64, oneshot::Sender<Reply>>>> {
    waiting.lock().unwrap_or_else(PoisonError::into_inner)
}
