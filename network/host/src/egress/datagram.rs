//! The table of pods' UDP flows and pings. Each has a connected socket on the host.

use std::collections::HashMap;
use std::io;
use std::net::UdpSocket;
use std::os::fd::AsRawFd;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use http_server::budget::{Purpose, Room, Slot};
use nix::sys::socket::{
    AddressFamily, SockFlag, SockProtocol, SockType, SockaddrStorage, bind, socket,
};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::task::JoinHandle;

use super::link::{self, Link};
use super::origin::Origin;
use super::packet::{self, Flow, Kind, Packet, Quote};
use super::target::{Path, Target};
use crate::Protocol;

/// Silence after which a flow ends, as conntrack has it for a UDP stream.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
const MAX_DATAGRAM_BYTES: usize = 65_507;

struct Socket {
    inner: AsyncFd<UdpSocket>,
    used: Mutex<Instant>,
    /// The flow's first packet, for errors.
    quote: Quote,
    _origin: Option<Origin>,
}

struct Entry {
    socket: Arc<Socket>,
    task: JoinHandle<()>,
    slot: Arc<Slot>,
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.task.abort();
    }
}

pub(super) struct Flows {
    link: Arc<Link>,
    entries: HashMap<(Kind, Flow), Entry>,
    /// Beyond it the least recently used flow ends: resolvers take a port for each query.
    limit: usize,
    room: Room,
}

impl Flows {
    pub fn new(link: Arc<Link>, limit: usize) -> Self {
        Self {
            link,
            entries: HashMap::new(),
            limit,
            room: Room::new(Purpose::Egress, 1, usize::MAX),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn take_from_pod(&mut self, packet: &Packet<'_>, target: Target, now: Instant) {
        let sent = self.socket_for(packet, target, now).and_then(|socket| {
            socket.touch(now);
            socket.inner.get_ref().send(packet.payload())
        });
        if let Err(error) = sent
            && error.kind() != io::ErrorKind::WouldBlock
        {
            // The host may have another address by now, which the next socket gets.
            self.entries.remove(&(packet.kind, packet.flow));
            self.link.send(&packet.quote().unreachable(link::unreachable(&error)));
        }
    }

    fn socket_for(
        &mut self,
        packet: &Packet<'_>,
        target: Target,
        now: Instant,
    ) -> io::Result<&Socket> {
        let key = (packet.kind, packet.flow);
        if !self.entries.contains_key(&key) {
            let socket = Arc::new(Socket::open(packet, target, now)?);
            // Without room the packet is dropped, as by a full queue.
            let slot = self.make_room().ok_or(io::ErrorKind::WouldBlock)?;
            let task = tokio::spawn(answer(self.link.clone(), socket.clone(), key));
            self.entries.insert(key, Entry { socket, task, slot });
        }
        Ok(&self.entries[&key].socket)
    }

    /// A free slot, or that of the least recently used flow, which ends.
    fn make_room(&mut self) -> Option<Arc<Slot>> {
        if self.entries.len() < self.limit
            && let Some(slot) = self.room.try_take()
        {
            return Some(Arc::new(slot));
        }
        let oldest = *self.entries.iter().min_by_key(|(_, entry)| entry.socket.used())?.0;
        self.entries.remove(&oldest).map(|entry| entry.slot.clone())
    }

    pub fn sweep(&mut self, now: Instant) {
        self.entries.retain(|_, entry| now.duration_since(entry.socket.used()) < IDLE_TIMEOUT);
    }
}

impl Socket {
    /// A ping needs the user's group in `net.ipv4.ping_group_range`.
    fn open(packet: &Packet<'_>, target: Target, now: Instant) -> io::Result<Self> {
        let Path { source, destination } = target.locate(Protocol::Udp)?;
        let family = if destination.is_ipv4() { AddressFamily::Inet } else { AddressFamily::Inet6 };
        let protocol =
            if packet.kind == Kind::Echo { SockProtocol::Icmp } else { SockProtocol::Udp };
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        let inner = UdpSocket::from(socket(family, SockType::Datagram, flags, protocol)?);
        let source = source.filter(|_| packet.kind == Kind::Udp);
        if let Some(source) = source {
            bind(inner.as_raw_fd(), &SockaddrStorage::from(source))?;
        }
        inner.connect(destination)?;
        let local = inner.local_addr()?;
        Ok(Self {
            // SAFETY: a `UdpSocket` keeps its descriptor until it is dropped.
            inner: unsafe {
                AsyncFd::register_with_interest(inner, Interest::READABLE | Interest::ERROR)
            }?,
            used: Mutex::new(now),
            quote: packet.quote(),
            _origin: source.map(|_| Origin::note(local, Protocol::Udp, *packet.flow.source.ip())),
        })
    }

    fn used(&self) -> Instant {
        *self.used.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn touch(&self, now: Instant) {
        *self.used.lock().unwrap_or_else(PoisonError::into_inner) = now;
    }
}

/// Passes what a flow's socket receives on to the pod, errors too.
async fn answer(link: Arc<Link>, socket: Arc<Socket>, (kind, flow): (Kind, Flow)) {
    let receive = |inner: &UdpSocket| {
        let mut datagram = [0; MAX_DATAGRAM_BYTES];
        let length = inner.recv(&mut datagram)?;
        Ok(packet::answer(kind, flow, &datagram[..length]))
    };
    loop {
        let frame = match socket.inner.async_io(Interest::READABLE | Interest::ERROR, receive).await
        {
            Ok(frame) => frame,
            Err(error) => Some(socket.quote.unreachable(link::unreachable(&error))),
        };
        socket.touch(Instant::now());
        frame.into_iter().for_each(|frame| link.send(&frame));
        // A flood from outside must not keep the thread to itself.
        tokio::task::consume_budget().await;
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddrV4};
    use std::os::unix::net::UnixDatagram;

    use super::*;

    #[tokio::test]
    async fn egress_past_the_limit_ends_the_least_recently_used_flow() {
        let (queue, _pods) = UnixDatagram::pair().unwrap();
        queue.set_nonblocking(true).unwrap();
        let mut flows = Flows::new(Arc::new(Link::new(vec![queue.into()]).unwrap()), 3);
        let server = UdpSocket::bind("127.0.0.1:0").unwrap();
        let destination =
            SocketAddrV4::new(Ipv4Addr::LOCALHOST, server.local_addr().unwrap().port());
        let start = Instant::now();
        for (second, port) in (0..).zip([1, 2, 3, 1, 4]) {
            let flow =
                Flow { source: SocketAddrV4::new([10, 244, 0, 5].into(), port), destination };
            let frame = packet::answer(Kind::Udp, flow.reversed(), b"data").unwrap();
            flows.take_from_pod(
                &Packet::parse(&frame).unwrap(),
                Target::Address(destination),
                start + Duration::from_secs(second),
            );
        }
        let mut ports: Vec<u16> =
            flows.entries.keys().map(|(_, flow)| flow.source.port()).collect();
        ports.sort_unstable();
        assert_eq!(ports, [1, 3, 4]);
    }
}
