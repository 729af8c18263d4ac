//! hyper as the judge of the filters that change a client's bytes ahead of it.
//!
//! All runs on the caller's thread, and each read is handled completely before the next arrives. So the same reads
//! always give the same result.

use std::cell::RefCell;
use std::convert::Infallible;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use http_body_util::{BodyExt, Empty};
use hyper::body::{Bytes, Incoming};
use hyper::{HeaderMap, Method, Response, StatusCode, Version};
use hyper_util::rt::TokioIo;
use hyper_util::server::conn::auto::Builder;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::Socket;

pub type Filter = fn(Box<dyn Socket>) -> Box<dyn Socket>;

/// The parts of a request that reach its handler.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Request {
    pub method: Method,
    pub target: String,
    pub version: Version,
    /// Headers, and then trailers.
    pub fields: Vec<(String, Vec<u8>)>,
    /// The body, and then all bytes after an upgrade.
    pub content: Vec<u8>,
    pub is_complete: bool,
}

pub struct Outcome {
    pub requests: Vec<Request>,
    /// True if the server has ended the connection before the client did.
    pub is_closed: bool,
}

/// The result of a connection with these reads.
pub fn serve(reads: &[&[u8]], filter: Filter) -> Outcome {
    let tasks = Tasks::default();
    let seen = Seen::default();
    let is_closed = Rc::new(AtomicBool::new(false));
    let (receiver, mut sender) = tokio::io::duplex(usize::MAX);
    // The unused half keeps the pipe open after the connection has ended.
    let (receiver, _unused) = tokio::io::split(receiver);
    let socket =
        filter(Box::new(relay::Buffered::new(tokio::io::join(receiver, tokio::io::sink()))));
    let connection = connection(socket, tasks.clone(), seen.clone());
    let closing = is_closed.clone();
    tasks.spawn(async move {
        connection.await;
        closing.store(true, Ordering::Relaxed);
    });
    for read in reads {
        at_once(sender.write_all(read)).expect("the pipe has no limit");
        tasks.run_until_idle();
    }
    // Tasks hold the list that holds them.
    drop(tasks.0.take());
    Outcome { requests: seen.take(), is_closed: is_closed.load(Ordering::Relaxed) }
}

/// The bytes that a filter makes of these reads.
pub fn filtered(reads: &[&[u8]], filter: Filter) -> Vec<u8> {
    let (receiver, mut sender) = tokio::io::duplex(usize::MAX);
    let mut socket =
        filter(Box::new(relay::Buffered::new(tokio::io::join(receiver, tokio::io::sink()))));
    let mut output = Vec::new();
    for read in reads {
        at_once(sender.write_all(read)).expect("the pipe has no limit");
        // The buffer fits the read, so a changed one overflows it.
        let mut buffer = vec![0; read.len()];
        while let Poll::Ready(length) = poll_once(socket.read(&mut buffer)) {
            output.extend_from_slice(&buffer[..length.expect("the pipe is open")]);
        }
    }
    output
}

pub fn unfiltered(socket: Box<dyn Socket>) -> Box<dyn Socket> {
    socket
}

/// The output of a future that never waits.
pub fn at_once<T>(future: impl Future<Output = T>) -> T {
    let Poll::Ready(output) = poll_once(future) else { panic!("the future waits") };
    output
}

fn poll_once<T>(future: impl Future<Output = T>) -> Poll<T> {
    std::pin::pin!(future).poll(&mut Context::from_waker(Waker::noop()))
}

type Seen = Rc<RefCell<Vec<Request>>>;

async fn connection(socket: Box<dyn Socket>, tasks: Tasks, seen: Seen) {
    let mut builder = Builder::new(tasks.clone());
    // Under a limit, a request that passes only with a filter would take the place of another.
    builder.http2().max_concurrent_streams(None);
    let service =
        hyper::service::service_fn(|request| handle(request, tasks.clone(), seen.clone()));
    // A refusal shows in the requests that are missing.
    let _ = builder.serve_connection_with_upgrades(TokioIo::new(socket), service).await;
}

/// As the proxy does, this refuses CONNECT. It accepts the upgrades of GET, and declines the others.
async fn handle(
    mut request: hyper::Request<Incoming>,
    tasks: Tasks,
    seen: Seen,
) -> Result<Response<Empty<Bytes>>, Infallible> {
    let index = seen.borrow().len();
    seen.borrow_mut().push(Request {
        method: request.method().clone(),
        target: request.uri().to_string(),
        version: request.version(),
        fields: fields(request.headers()),
        ..Request::default()
    });
    while let Some(Ok(frame)) = request.frame().await {
        let record = &mut seen.borrow_mut()[index];
        record.content.extend(frame.data_ref().into_iter().flatten());
        record.fields.extend(frame.trailers_ref().into_iter().flat_map(fields));
    }
    seen.borrow_mut()[index].is_complete = true;

    let mut response = Response::new(Empty::new());
    if request.method() == Method::CONNECT {
        *response.status_mut() = StatusCode::BAD_REQUEST;
    } else if request.method() == Method::GET && request.headers().contains_key("upgrade") {
        *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
        tasks.spawn(async move { drop(read_tunnel(request, seen, index).await) });
    }
    Ok(response)
}

async fn read_tunnel(
    request: hyper::Request<Incoming>,
    seen: Seen,
    index: usize,
) -> io::Result<()> {
    let mut tunnel = TokioIo::new(hyper::upgrade::on(request).await.map_err(io::Error::other)?);
    loop {
        let byte = tunnel.read_u8().await?;
        seen.borrow_mut()[index].content.push(byte);
    }
}

fn fields(headers: &HeaderMap) -> Vec<(String, Vec<u8>)> {
    headers.iter().map(|(name, value)| (name.to_string(), value.as_bytes().to_vec())).collect()
}

type Task = Pin<Box<dyn Future<Output = ()>>>;

#[derive(Clone, Default)]
struct Tasks(Rc<RefCell<Vec<Task>>>);

impl Tasks {
    fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.0.borrow_mut().push(Box::pin(task));
    }

    fn run_until_idle(&self) {
        let woken = Arc::new(Woken(AtomicBool::new(true)));
        let waker = Waker::from(woken.clone());
        let mut context = Context::from_waker(&waker);
        while woken.0.swap(false, Ordering::Relaxed) {
            let mut running = self.0.take();
            running.retain_mut(|task| task.as_mut().poll(&mut context).is_pending());
            let spawned = self.0.replace(running);
            woken.0.fetch_or(!spawned.is_empty(), Ordering::Relaxed);
            self.0.borrow_mut().extend(spawned);
        }
    }
}

impl<F: Future<Output = ()> + 'static> hyper::rt::Executor<F> for Tasks {
    fn execute(&self, task: F) {
        self.spawn(task);
    }
}

struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}
