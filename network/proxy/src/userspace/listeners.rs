//! The sockets of frontends.

use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::Arc;

use network::{Protocol, node_netns};
use nix::sys::socket::{
    self, AddressFamily, Backlog, SockFlag, SockType, SockaddrStorage, setsockopt, sockopt,
};
use tokio::net::{TcpListener, UdpSocket};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::balancer::Balancer;
use super::relay::Relay;
use crate::Settings;
use crate::model::{Frontend, Route};
use crate::policy::Gate;

/// Frontends, and connections, at a time. Fewer if that is more than a fifth of the file descriptors: a
/// connection takes two, and the API server needs its share.
const MAX_SOCKETS: u64 = 65_536;

pub struct Listeners {
    open: HashMap<Frontend, (Relay, JoinSet<()>)>,
    failed: HashMap<Frontend, ErrorKind>,
    limit: usize,
    room: Arc<Semaphore>,
}

impl Default for Listeners {
    fn default() -> Self {
        let files = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
        let limit = (files.unwrap_or(u64::MAX) / 5).min(MAX_SOCKETS) as usize;
        let room = Arc::new(Semaphore::new(limit));
        Self { open: HashMap::new(), failed: HashMap::new(), limit, room }
    }
}

impl Listeners {
    /// Opens, updates or closes a frontend. A failure is returned once, not at each attempt.
    pub async fn set(
        &mut self,
        frontend: Frontend,
        route: Option<&Route>,
        settings: &Settings,
    ) -> io::Result<()> {
        let earlier = self.failed.remove(&frontend);
        match (route, self.open.get_mut(&frontend)) {
            (None, None) => {}
            (None, Some((_, tasks))) => {
                tasks.shutdown().await;
                self.open.remove(&frontend);
            }
            (Some(route), Some((relay, _))) => relay.balancer().route = route.clone(),
            (Some(route), None) => {
                if let Err(error) = self.listen(frontend, route, settings) {
                    self.failed.insert(frontend, error.kind());
                    return if earlier == Some(error.kind()) { Ok(()) } else { Err(error) };
                }
            }
        }
        Ok(())
    }

    pub async fn close_all(&mut self) {
        for (_, (_, mut tasks)) in self.open.drain() {
            tasks.shutdown().await;
        }
    }

    pub fn failed(&self) -> impl Iterator<Item = Frontend> {
        self.failed.keys().copied()
    }

    /// True if another program has the port.
    pub fn is_taken(&self, frontend: &Frontend) -> bool {
        self.failed.get(frontend) == Some(&ErrorKind::AddrInUse)
    }

    fn listen(&mut self, frontend: Frontend, route: &Route, settings: &Settings) -> io::Result<()> {
        if self.open.len() >= self.limit {
            return Err(io::Error::other("too many sockets are open; raise `ulimit -n`"));
        }
        let sockets: Vec<OwnedFd> = if frontend.is_node_port() {
            let addresses = settings.listen_addresses(frontend.family()).into_iter();
            addresses.map(|address| bind(frontend.at(address))).collect::<io::Result<_>>()?
        } else {
            vec![node_netns::open(move || bind(frontend))?]
        };
        let balancer = Balancer::new(route.clone(), settings.pod_range(frontend.family()));
        let gate =
            settings.embedding.as_ref().map_or_else(Gate::open, |cluster| cluster.gate.clone());
        let (relay, mut tasks) = (Relay::new(balancer, self.room.clone(), gate), JoinSet::new());
        for socket in sockets {
            if frontend.protocol == Protocol::Tcp {
                tasks.spawn(relay.clone().serve_tcp(TcpListener::from_std(socket.into())?));
            } else {
                tasks.spawn(relay.clone().serve_udp(UdpSocket::from_std(socket.into())?));
            }
        }
        self.open.insert(frontend, (relay, tasks));
        Ok(())
    }
}

fn bind(frontend: Frontend) -> io::Result<OwnedFd> {
    let kind = match frontend.protocol {
        Protocol::Tcp => SockType::Stream,
        Protocol::Udp => SockType::Datagram,
        Protocol::Sctp => {
            return Err(io::Error::other("SCTP is served by the kernel's rules only"));
        }
    };
    let family = frontend.family().either(AddressFamily::Inet, AddressFamily::Inet6);
    let fd = socket::socket(family, kind, SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK, None)?;
    // With UDP the option would let two programs share the port.
    setsockopt(&fd, sockopt::ReuseAddr, &(kind == SockType::Stream))?;
    if frontend.address.is_ipv6() {
        setsockopt(&fd, sockopt::Ipv6V6Only, &true)?;
        // A new IPv6 address is tentative for a moment.
        setsockopt(&fd, sockopt::IpFreebind, &true)?;
    }
    socket::bind(fd.as_raw_fd(), &SockaddrStorage::from(frontend.address))?;
    if kind == SockType::Stream {
        socket::listen(&fd, Backlog::MAXCONN)?;
    }
    Ok(fd)
}
