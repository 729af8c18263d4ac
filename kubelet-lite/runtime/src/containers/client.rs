//! Client of a pod's shim.

use std::collections::HashMap;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream as StdStream;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncWriteExt, Interest};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot};

use super::descriptors::{self, Ends};
use super::directory::SHIM_SOCKET;
use super::protocol::{Decoder, ExitEvent, FRAME_LIMIT, Failure, Frame, Reply, Request};

/// Timeout of a request. A shim answers in milliseconds, unless a start waits for a slow disk or the pod's end for its
/// processes. A pod whose shim misses it at the node's start is killed and started anew.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The most that one stall of this process counts towards [`TIMEOUT`].
const TIMEOUT_STEP: Duration = Duration::from_secs(1);
/// Requests that may wait for a shim that does not read.
const BACKLOG: usize = 4096;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ShimError {
    #[error("the pod's shim has exited")]
    Disconnected,
    #[error("the pod's shim did not answer within {} s", TIMEOUT.as_secs())]
    Timeout,
    #[error("the pod's shim has not read its last {BACKLOG} requests")]
    Backlog,
    #[error("{0}")]
    Refused(String),
    /// The command is missing in the container, or is not a program.
    #[error("{0}")]
    NoProgram(String),
    #[error("unexpected reply of the pod's shim")]
    UnexpectedReply,
}

/// Receives a shim's exit events in order, and `None` once the connection has closed.
pub(crate) type Listener = Box<dyn Fn(Option<ExitEvent>) + Send + Sync>;

/// A connection to a shim. Dropping it closes the connection; the shim goes on.
///
/// A shim serves requests in order, and a start in a throttled container can keep it for long. What a caller has given up
/// meanwhile must not run afterwards. So a start is sent only once the shim has answered all earlier requests, and is
/// undone if it then times out.
#[derive(Debug)]
pub(crate) struct ShimClient {
    /// To a task, so that a caller who leaves cuts no frame short.
    frames: mpsc::Sender<Vec<u8>>,
    /// Held for one start at a time.
    start_turn: tokio::sync::Mutex<()>,
    waiting: Arc<Pending>,
    reader: tokio::task::AbortHandle,
}

/// A reply, and the descriptors that came with it.
type Answer = (Reply, Vec<OwnedFd>);

/// Senders of the replies that are awaited, by request id; `None` once the connection has closed.
type Pending = Mutex<Option<HashMap<u64, oneshot::Sender<Answer>>>>;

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
        let reader = base::task::spawn(read(reader, waiting.clone(), listener)).abort_handle();
        let (frames, queued) = mpsc::channel(BACKLOG);
        base::task::spawn(write(writer, queued));
        Self { frames, start_turn: tokio::sync::Mutex::default(), waiting, reader }
    }

    /// Sends a request and waits for its reply.
    pub(crate) async fn call(&self, request: Request) -> Result<Reply, ShimError> {
        self.exchange(request).await.map(|(reply, _)| reply)
    }

    /// Sends a request that is answered with streams.
    pub(crate) async fn open(&self, request: Request) -> Result<Ends, ShimError> {
        match self.exchange(request).await? {
            (Reply::Opened { streams }, fds) if streams.len() == fds.len() => {
                Ok(streams.into_iter().zip(fds).collect())
            }
            _ => Err(ShimError::UnexpectedReply),
        }
    }

    /// Sends a request whose outcome does not matter.
    pub(crate) fn tell(&self, request: Request) {
        let _ = self.send(request);
    }

    async fn exchange(&self, request: Request) -> Result<Answer, ShimError> {
        let Some(undo) = request.undo() else { return wait_for(self.ask(request)).await };
        let idle = async {
            let turn = self.start_turn.lock().await;
            self.ask(Request::List).await.map(|_| turn)
        };
        let _turn = wait_for(idle).await?;
        let answer = wait_for(self.ask(request)).await;
        if matches!(answer, Err(ShimError::Timeout)) {
            self.tell(undo);
        }
        answer
    }

    async fn ask(&self, request: Request) -> Result<Answer, ShimError> {
        match self.send(request)?.await.map_err(|_| ShimError::Disconnected)? {
            (Reply::Failed { reason }, _) => Err(match reason {
                Failure::NoProgram(message) => ShimError::NoProgram(message),
                Failure::Refused(message) => ShimError::Refused(message),
            }),
            answer => Ok(answer),
        }
    }

    fn send(&self, request: Request) -> Result<oneshot::Receiver<Answer>, ShimError> {
        static IDS: AtomicU64 = AtomicU64::new(1);
        let id = IDS.fetch_add(1, Ordering::Relaxed);
        let frame = Frame::Request { id, request }.encode();
        if frame.len() > FRAME_LIMIT {
            // The shim would hang up, which ends its pod.
            return Err(ShimError::Refused("argument list too long".to_owned()));
        }
        let mut waiting = lock(&self.waiting);
        let waiting = waiting.as_mut().ok_or(ShimError::Disconnected)?;
        self.frames.try_send(frame).map_err(|error| match error {
            TrySendError::Full(_) => ShimError::Backlog,
            TrySendError::Closed(_) => ShimError::Disconnected,
        })?;
        let (sender, receiver) = oneshot::channel();
        waiting.insert(id, sender);
        Ok(receiver)
    }
}

impl Drop for ShimClient {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

/// Fails after [`TIMEOUT`]. A single timer would blame the shim for a stall of this process: after a busy start,
/// swapping or SIGSTOP, the timer's task can run before the task that reads the reply from the socket.
async fn wait_for<T>(outcome: impl Future<Output = Result<T, ShimError>>) -> Result<T, ShimError> {
    let mut outcome = std::pin::pin!(outcome);
    for _ in 0..TIMEOUT.as_secs() / TIMEOUT_STEP.as_secs() {
        if let Ok(outcome) = tokio::time::timeout(TIMEOUT_STEP, &mut outcome).await {
            return outcome;
        }
    }
    Err(ShimError::Timeout)
}

/// Ends with the client or the connection, whose end [`read`] reports.
async fn write(mut stream: OwnedWriteHalf, mut frames: mpsc::Receiver<Vec<u8>>) {
    while let Some(frame) = frames.recv().await
        && stream.write_all(&frame).await.is_ok()
    {}
}

async fn read(stream: OwnedReadHalf, waiting: Arc<Pending>, listener: Listener) {
    let mut decoder = Decoder::default();
    let mut buffer = vec![0; 4096];
    let mut fds = Vec::new();
    let socket: &UnixStream = stream.as_ref();
    'connection: loop {
        let receive = || descriptors::receive(socket, &mut buffer, &mut fds);
        let Ok(read @ 1..) = socket.async_io(Interest::READABLE, receive).await else { break };
        decoder.push(&buffer[..read]);
        loop {
            match decoder.next() {
                Ok(Some(Frame::Reply { id, reply })) => {
                    let count =
                        if let Reply::Opened { streams } = &reply { streams.len() } else { 0 };
                    let own = fds.drain(..count.min(fds.len())).collect();
                    let sender = lock(&waiting).as_mut().and_then(|waiting| waiting.remove(&id));
                    if let Some(sender) = sender {
                        let _ = sender.send((reply, own));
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

fn lock(waiting: &Pending) -> MutexGuard<'_, Option<HashMap<u64, oneshot::Sender<Answer>>>> {
    waiting.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};

    use tokio::task::JoinHandle;

    use super::*;
    use crate::containers::protocol::Spawn;

    /// The shim's end of a connection.
    struct Shim {
        stream: StdStream,
        decoder: Decoder,
    }

    impl Shim {
        /// Makes a client, and starts a call of it.
        fn called_with(request: Request) -> (Self, JoinHandle<Result<Reply, ShimError>>) {
            let (ours, stream) = StdStream::pair().unwrap();
            stream.set_nonblocking(true).unwrap();
            let client = ShimClient::from_std(ours, Box::new(|_| ())).unwrap();
            let call = tokio::spawn(async move { client.call(request).await });
            (Self { stream, decoder: Decoder::default() }, call)
        }

        /// The next request with its id; `None` once the client has hung up.
        async fn next(&mut self) -> Option<(u64, Request)> {
            let mut buffer = [0; 256];
            loop {
                if let Some(Frame::Request { id, request }) = self.decoder.next().unwrap() {
                    return Some((id, request));
                }
                tokio::task::yield_now().await;
                match self.stream.read(&mut buffer) {
                    Ok(0) => return None,
                    Ok(read) => self.decoder.push(&buffer[..read]),
                    Err(_) => {}
                }
            }
        }

        fn answer(&mut self, id: u64) {
            self.stream.write_all(&Frame::Reply { id, reply: Reply::Done }.encode()).unwrap();
        }
    }

    fn command() -> Request {
        let container = "c".to_owned();
        Request::Spawn(Spawn { container, command: vec![], stdin: false, tty: false, exec: 7 })
    }

    #[tokio::test(start_paused = true)]
    async fn a_stall_of_the_node_is_not_blamed_on_the_shim() {
        let (mut shim, call) = Shim::called_with(Request::List);
        let (id, _) = shim.next().await.unwrap();
        tokio::time::advance(10 * TIMEOUT).await;
        // The timer's task runs first.
        tokio::task::yield_now().await;
        shim.answer(id);
        assert_eq!(call.await.unwrap().unwrap(), Reply::Done);
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_shim_is_given_up_and_gets_no_command() {
        let start = tokio::time::Instant::now();
        let (mut shim, call) = Shim::called_with(command());
        assert!(matches!(call.await.unwrap(), Err(ShimError::Timeout)));
        assert_eq!(start.elapsed().as_secs(), TIMEOUT.as_secs());
        assert_eq!(shim.next().await.unwrap().1, Request::List);
        assert_eq!(shim.next().await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_command_whose_start_times_out_is_killed() {
        let (mut shim, call) = Shim::called_with(command());
        let (id, _) = shim.next().await.unwrap();
        shim.answer(id);
        assert_eq!(shim.next().await.unwrap().1, command());
        assert!(matches!(call.await.unwrap(), Err(ShimError::Timeout)));
        assert_eq!(shim.next().await.unwrap().1, Request::KillExec { exec: 7 });
    }
}
