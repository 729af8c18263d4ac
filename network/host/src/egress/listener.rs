//! The listeners in the far end's namespace, one for each port that pods are connecting to.
//!
//! A listener ignores the SYNs that come from pods. It answers only their copies from the sender [`ADMITTED`], which
//! the process sends over the link once the outer connection stands.

use std::collections::HashMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::os::fd::AsRawFd;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http_server::LogLimit;
use nix::libc;
use nix::sys::socket::{
    self, AddressFamily, Backlog, SockFlag, SockType, SockaddrIn, setsockopt, sockopt,
};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;

use super::far_end;
use super::packet::{ADMITTED, Flow, SENDER, SYN, TCP_FLAGS};
use super::socket_filter::{self, DROP, PASS, and, load_byte, load_link_byte, skip_unless};
use crate::netns;
use crate::node_netns::EGRESS;

/// For connections that no relay takes up.
const RESET_ON_CLOSE: libc::linger = libc::linger { l_onoff: 1, l_linger: 0 };
/// Unused listeners that stay open until the next sweep, because opening one takes a thread.
const MAX_IDLE: usize = 16;
/// Pause after a failed `accept`, which is for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

static LOG_LIMIT: LazyLock<LogLimit> = LazyLock::new(LogLimit::default);

#[derive(Default)]
pub(super) struct Listeners(Mutex<HashMap<u16, Arc<Listener>>>);

struct Listener {
    socket: TcpListener,
    waiting: Mutex<HashMap<Flow, oneshot::Sender<TcpStream>>>,
}

/// A connection that a listener expects.
///
/// A listener has no task. Whoever waits accepts for all, so the port is free as soon as the listener is dropped.
pub(super) struct Expected {
    listener: Arc<Listener>,
    accepted: oneshot::Receiver<TcpStream>,
}

impl Listeners {
    /// Listens for the connection of `flow`. A failure is logged.
    pub fn expect(&self, flow: Flow) -> io::Result<Expected> {
        let listener = self.at(flow.destination.port()).inspect_err(log_failure)?;
        let (sender, accepted) = oneshot::channel();
        let mut waiting = lock(&listener.waiting);
        waiting.retain(|_, sender| !sender.is_closed());
        waiting.insert(flow, sender);
        drop(waiting);
        Ok(Expected { listener, accepted })
    }

    fn at(&self, port: u16) -> io::Result<Arc<Listener>> {
        if let Some(listener) = lock(&self.0).get(&port) {
            return Ok(listener.clone());
        }
        if lock(&self.0).len() >= MAX_IDLE {
            self.close_idle();
        }
        let socket = netns::within(EGRESS, move || listen(port)).map_err(io::Error::other)??;
        let socket = TcpListener::from_std(socket)?;
        let listener = Arc::new(Listener { socket, waiting: Mutex::default() });
        lock(&self.0).insert(port, listener.clone());
        Ok(listener)
    }

    pub fn close_idle(&self) {
        lock(&self.0).retain(|_, listener| Arc::strong_count(listener) > 1);
    }
}

impl Expected {
    /// `None` if a later connection with the same ends is expected instead. Safe to cancel.
    pub async fn accept(&mut self) -> Option<TcpStream> {
        loop {
            tokio::select! {
                biased;
                stream = &mut self.accepted => return stream.ok(),
                accepted = self.listener.socket.accept() => match accepted {
                    Ok((stream, pod)) => self.listener.hand_over(stream, pod),
                    Err(error) => {
                        log_failure(&error);
                        tokio::time::sleep(ACCEPT_PAUSE).await;
                    }
                },
            }
        }
    }
}

impl Listener {
    /// A connection that nobody waits for is reset.
    fn hand_over(&self, stream: TcpStream, pod: SocketAddr) {
        if let (SocketAddr::V4(source), Ok(SocketAddr::V4(destination))) =
            (pod, stream.local_addr())
            && let Some(sender) = lock(&self.waiting).remove(&Flow { source, destination })
        {
            let _ = sender.send(stream);
        }
    }
}

/// In the calling thread's namespace. Connections inherit the options.
fn listen(port: u16) -> io::Result<std::net::TcpListener> {
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let listener = socket::socket(AddressFamily::Inet, SockType::Stream, flags, None)?;
    // The connections of an earlier listener may still have the port.
    setsockopt(&listener, sockopt::ReuseAddr, &true)?;
    setsockopt(&listener, sockopt::BindToDevice, &far_end::LINK.into())?;
    setsockopt(&listener, sockopt::Linger, &RESET_ON_CLOSE)?;
    let only_admitted = [
        load_byte(TCP_FLAGS as u32),
        and(SYN.into()),
        skip_unless(SYN.into(), 2),
        load_link_byte(SENDER),
        skip_unless(ADMITTED.into(), 1),
        PASS,
        DROP,
    ];
    socket_filter::attach(&listener, &only_admitted)?;
    let address = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, port);
    socket::bind(listener.as_raw_fd(), &SockaddrIn::from(address))?;
    socket::listen(&listener, Backlog::MAXALLOWABLE)?;
    Ok(listener.into())
}

fn log_failure(error: &io::Error) {
    if let Some(suppressed) = LOG_LIMIT.allows(&error.to_string()) {
        tracing::warn!(%error, suppressed, "cannot accept the connections of pods to the outside");
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
