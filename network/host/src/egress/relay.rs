//! The life of one TCP connection: the outer handshake, the inner one, and the copying between both.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use http_server::budget::{Purpose, Room};
use nix::libc;
use nix::sys::socket::{setsockopt, sockopt};
use tokio::io::AsyncWriteExt;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::link::{self, Link};
use super::origin::{Origin, local_end};
use super::packet::{Flow, Quote};
use super::target::Target;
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
const CHUNK_BYTES: usize = 64 << 10;

/// A pod's request for a connection, with the possible answers.
pub(super) struct Request {
    pub flow: Flow,
    pub target: Target,
    /// Addressed to the listener.
    pub syn: Vec<u8>,
    pub reset: Vec<u8>,
    pub quote: Quote,
}

pub(super) async fn serve(
    link: Arc<Link>,
    request: Request,
    mut accepted: oneshot::Receiver<TcpStream>,
) {
    let room = Room::new(Purpose::Egress, 2, 1);
    let Ok(_slot) = timeout(ROOM_TIMEOUT, room.take()).await else {
        return link.send(&request.reset);
    };
    let (outer, _origin) = match timeout(CONNECT_TIMEOUT, connect(&request)).await {
        Ok(Ok(connected)) => connected,
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
            return link.send(&request.reset);
        }
        Ok(Err(error)) => return link.send(&request.quote.unreachable(link::unreachable(&error))),
        Err(_) => return,
    };
    for _ in 0..SYN_ATTEMPTS {
        link.send(&request.syn);
        if let Ok(inner) = timeout(SYN_INTERVAL, &mut accepted).await {
            let Ok(inner) = inner else { return };
            return copy_both_ways(inner, outer).await;
        }
    }
}

async fn connect(request: &Request) -> io::Result<(TcpStream, Option<Origin>)> {
    let (destination, mut origin) = (request.target.locate()?, None);
    let socket = if destination.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    if let Some(local) = local_end(destination.ip()) {
        socket.bind(local)?;
        origin = Some(Origin::note(socket.local_addr()?, Protocol::Tcp, *request.flow.source.ip()));
    }
    Ok((socket.connect(destination).await?, origin))
}

/// A connection that breaks on one side is reset on the other: its end must not look orderly.
async fn copy_both_ways(mut inner: TcpStream, mut outer: TcpStream) {
    let copied = async {
        for stream in [&inner, &outer] {
            stream.set_nodelay(true)?;
            setsockopt(stream, sockopt::KeepAlive, &true)?;
            setsockopt(stream, sockopt::TcpKeepIdle, &KEEPALIVE_SECONDS)?;
        }
        let ((from_pod, to_pod), (from_world, to_world)) = (inner.split(), outer.split());
        tokio::try_join!(copy(from_pod, to_world), copy(from_world, to_pod))
    };
    if !matches!(copied.await, Ok((true, true))) {
        for stream in [&inner, &outer] {
            // If it fails, the socket is past sending anything.
            let _ = setsockopt(stream, sockopt::Linger, &libc::linger { l_onoff: 1, l_linger: 0 });
        }
    }
}

/// True if all was passed on. A receiver that has gone is no error yet: its last words are still to be read.
async fn copy(from: ReadHalf<'_>, mut to: WriteHalf<'_>) -> io::Result<bool> {
    loop {
        from.readable().await?;
        // Made here, so that a silent connection holds none.
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        match from.try_read_buf(&mut chunk) {
            Ok(0) => return Ok(to.shutdown().await.is_ok()),
            Ok(_) if to.write_all(&chunk).await.is_err() => return Ok(false),
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
}
