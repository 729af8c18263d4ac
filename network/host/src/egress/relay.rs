//! The life of one TCP connection: the outer handshake, the inner one, and the copying between both.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use http_server::budget::{Purpose, Room};
use nix::sys::socket::{setsockopt, sockopt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::link::{self, Link};
use super::listener::Listeners;
use super::origin::Origin;
use super::packet::{Flow, Quote};
use super::target::{Path, Target};
use crate::Protocol;

/// Time for the outer handshake. A pod that still waits sends its SYN again, which begins another.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// Wait for the descriptors of both ends. Silent connections make room within it.
const ROOM_TIMEOUT: Duration = Duration::from_secs(2);
/// Times that the SYN goes to the listener, whose backlog may be full.
const SYN_ATTEMPTS: u32 = 5;
const SYN_INTERVAL: Duration = Duration::from_secs(1);
/// Silence after which both ends are probed. The pod's own probes end here, and a pod can vanish.
const KEEPALIVE_SECONDS: u32 = 60;

/// A pod's request for a connection, with the possible answers.
pub(super) struct Request {
    pub flow: Flow,
    pub target: Target,
    pub syn: Vec<u8>,
    pub reset: Vec<u8>,
    pub quote: Quote,
}

/// The parts that all connections share.
pub(super) struct Relay {
    pub link: Arc<Link>,
    pub near_end: Link,
    pub listeners: Listeners,
}

struct Ends {
    inner: TcpStream,
    outer: TcpStream,
    _origin: Option<Origin>,
}

impl Relay {
    /// `superseded` ends the handshakes when the pod begins another connection between the same ports. An
    /// established connection is left to the kernel, which asks the pod and resets it.
    pub async fn serve(&self, request: Request, mut superseded: oneshot::Receiver<()>) {
        let room = Room::new(Purpose::Egress, 2, 1);
        let established = async {
            let Ok(slot) = timeout(ROOM_TIMEOUT, room.take()).await else {
                self.link.send(&request.reset);
                return None;
            };
            Some((slot, self.establish(&request).await?))
        };
        let established = tokio::select! {
            established = established => established,
            _ = &mut superseded => None,
        };
        if let Some((_slot, mut ends)) = established
            && let Err(error) = copy_both_ways(&mut ends.inner, &mut ends.outer).await
        {
            tracing::trace!(%error, "a connection of a pod is reset");
        }
    }

    /// On failure the pod has its answer, or none where it would have got none from the destination.
    async fn establish(&self, request: &Request) -> Option<Ends> {
        let (outer, origin) = match timeout(CONNECT_TIMEOUT, connect(request)).await.ok()? {
            Ok(connected) => connected,
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                self.link.send(&request.reset);
                return None;
            }
            Err(error) => {
                self.link.send(&request.quote.unreachable(link::unreachable(&error)));
                return None;
            }
        };
        Some(Ends { inner: self.accept(request).await?, outer, _origin: origin })
    }

    async fn accept(&self, request: &Request) -> Option<TcpStream> {
        let Ok(mut expected) = self.listeners.expect(request.flow) else {
            self.link.send(&request.reset);
            return None;
        };
        for _ in 0..SYN_ATTEMPTS {
            self.near_end.send(&request.syn);
            if let Ok(inner) = timeout(SYN_INTERVAL, expected.accept()).await {
                return inner;
            }
        }
        None
    }
}

async fn connect(request: &Request) -> io::Result<(TcpStream, Option<Origin>)> {
    let Path { source, destination } = request.target.locate(Protocol::Tcp)?;
    let mut origin = None;
    let socket = if destination.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    if let Some(local) = source {
        socket.bind(local)?;
        origin = Some(Origin::note(socket.local_addr()?, Protocol::Tcp, *request.flow.source.ip()));
    }
    Ok((socket.connect(destination).await?, origin))
}

async fn copy_both_ways(inner: &mut TcpStream, outer: &mut TcpStream) -> io::Result<()> {
    for stream in [&*inner, &*outer] {
        stream.set_nodelay(true)?;
        setsockopt(stream, sockopt::KeepAlive, &true)?;
        setsockopt(stream, sockopt::TcpKeepIdle, &KEEPALIVE_SECONDS)?;
    }
    relay::relay(inner, outer).await
}
