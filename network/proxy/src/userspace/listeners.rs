//! The sockets of frontends.

use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::os::fd::{AsRawFd, OwnedFd};

use base::task::spawn_in;
use futures::FutureExt;
use http_server::budget::{Purpose, Room};
use network::egress::OwnPort;
use network::{Protocol, node_netns};
use nix::sys::socket::{
    self, AddressFamily, Backlog, SockFlag, SockType, SockaddrStorage, setsockopt, sockopt,
};
use tokio::net::{TcpListener, UdpSocket};
use tokio::task::JoinSet;

use super::balancer::Balancer;
use super::holdings::Holdings;
use super::published::Published;
use super::relay::{EXPOSED_LEDGER, Relay, Transparency};
use crate::Settings;
use crate::model::{Frontend, Route};
use crate::policy::Gate;

/// Sockets of all frontends, and connections or UDP flows of one, if there are file descriptors for them.
pub(super) const MAX_SOCKETS: usize = 65_536;

pub struct Listeners {
    open: HashMap<Frontend, (Relay, JoinSet<()>)>,
    failed: HashMap<Frontend, ErrorKind>,
    holdings: Holdings,
    most_sockets: usize,
    /// Counts the published ports of the process, which come first within that limit.
    published: fn() -> usize,
    sockets: Room,
}

impl Default for Listeners {
    fn default() -> Self {
        Self {
            open: HashMap::new(),
            failed: HashMap::new(),
            holdings: Holdings::default(),
            most_sockets: most_sockets(),
            published: Published::count,
            sockets: Room::new(Purpose::Services, 2, most_sockets()),
        }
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
        // A relay counts for one namespace, and another's Service may have got the port since.
        if let (Some(route), Some((relay, _))) = (route, self.open.get(&frontend))
            && relay.balancer().route.port.namespace() != route.port.namespace()
        {
            self.close(frontend).await;
        }
        match (route, self.open.get_mut(&frontend)) {
            (None, None) => {}
            (None, Some(_)) => self.close(frontend).await,
            (Some(route), Some((relay, tasks))) => {
                relay.balancer().route = route.clone();
                self.holdings.set(frontend, route.port.namespace(), tasks.len());
            }
            (Some(route), None) => {
                if let Err(error) = self.listen(frontend, route, settings).await {
                    self.failed.insert(frontend, error.kind());
                    return if earlier == Some(error.kind()) { Ok(()) } else { Err(error) };
                }
            }
        }
        Ok(())
    }

    async fn close(&mut self, frontend: Frontend) {
        self.holdings.remove(frontend);
        if let Some((_, mut tasks)) = self.open.remove(&frontend) {
            tasks.shutdown().await;
        }
    }

    /// Closes frontends of the namespace that has the most, until `wanted` further sockets are within the limit.
    async fn make_room(&mut self, namespace: &str, wanted: usize) -> io::Result<()> {
        while self.holdings.sockets() + (self.published)() + wanted > self.most_sockets {
            let yielding = self.holdings.yielding_to(namespace).ok_or_else(|| self.too_many())?;
            self.close(yielding).await;
            // A kind that no attempt gives, so that the next one tells the Service.
            self.failed.insert(yielding, ErrorKind::Interrupted);
        }
        Ok(())
    }

    /// Closes frontends for the ports that were published after them.
    pub async fn yield_to_published(&mut self) {
        // It fails once each namespace has a single frontend, which stays.
        let _ = self.make_room("", 0).await;
    }

    fn too_many(&self) -> io::Error {
        let limit = self.most_sockets;
        io::Error::other(format!(
            "too many sockets are open, of at most {limit} for Services; raise `ulimit -n`"
        ))
    }

    pub async fn close_all(&mut self) {
        self.holdings = Holdings::default();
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

    async fn listen(
        &mut self,
        frontend: Frontend,
        route: &Route,
        settings: &Settings,
    ) -> io::Result<()> {
        let sockets: Vec<OwnedFd> = if frontend.is_node_port() {
            let addresses = settings.listen_addresses(frontend.family()).into_iter();
            addresses.map(|address| bind(frontend.at(address))).collect::<io::Result<_>>()?
        } else {
            // A load balancer on loopback leaves a port to the program that has it.
            let is_shared = settings.embedding.is_some() && !frontend.address.ip().is_loopback();
            let port = if is_shared { Port::BesideIngress } else { Port::Exclusive };
            vec![node_netns::open(move || bind_port(frontend, port))?]
        };
        self.make_room(route.port.namespace(), sockets.len()).await?;
        let balancer = Balancer::new(route.clone(), settings.pod_range(frontend.family()));
        let gate =
            settings.embedding.as_ref().map_or_else(Gate::open, |cluster| cluster.gate.clone());
        let is_tcp = frontend.protocol == Protocol::Tcp;
        let room = Room::new(Purpose::Services, if is_tcp { 2 } else { 1 }, MAX_SOCKETS);
        let mut relay = Relay::new(balancer, room.for_tenant(route.port.namespace().into()), gate);
        // With root, the kernel's rules take the clients on other hosts.
        if node_netns::is_separate() && frontend.is_node_port() && frontend.address.is_ipv4() {
            relay.transparency = Transparency::OtherHosts;
            relay.ledger = Some(EXPOSED_LEDGER.clone());
        }
        let mut tasks = JoinSet::new();
        for socket in sockets {
            let slot = self.sockets.try_take().ok_or_else(|| self.too_many())?;
            let (serving, address) = if is_tcp {
                let listener = TcpListener::from_std(socket.into())?;
                let address = listener.local_addr()?;
                (relay.clone().serve_tcp(listener, slot).boxed(), address)
            } else {
                let socket = UdpSocket::from_std(socket.into())?;
                let address = socket.local_addr()?;
                (relay.clone().serve_udp(socket, slot).boxed(), address)
            };
            let for_pods = OwnPort::open(frontend.protocol, address);
            spawn_in(&mut tasks, async move {
                serving.await;
                drop(for_pods);
            });
        }
        self.holdings.set(frontend, route.port.namespace(), tasks.len());
        self.open.insert(frontend, (relay, tasks));
        Ok(())
    }
}

/// A frontend's socket counts twice, for a client that it has accepted and that waits for room.
/// Together they leave a third of the descriptors for connections.
pub(super) fn most_sockets() -> usize {
    MAX_SOCKETS.min(Room::most_descriptors(Purpose::Services) / 3)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Port {
    Exclusive,
    /// The Ingress may listen on the same TCP port of all addresses. The kernel prefers the socket with an address.
    BesideIngress,
}

pub fn bind(frontend: Frontend) -> io::Result<OwnedFd> {
    bind_port(frontend, Port::Exclusive)
}

fn bind_port(frontend: Frontend, port: Port) -> io::Result<OwnedFd> {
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
    if kind == SockType::Stream && port == Port::BesideIngress {
        setsockopt(&fd, sockopt::ReusePort, &true)?;
    }
    if frontend.address.is_ipv6() {
        setsockopt(&fd, sockopt::Ipv6V6Only, &true)?;
        // A new IPv6 address is tentative for a moment.
        setsockopt(&fd, sockopt::IpFreebind, &true)?;
    }
    socket::bind(fd.as_raw_fd(), &SockaddrStorage::from(frontend.address))?;
    if kind == SockType::Stream {
        socket::listen(&fd, Backlog::MAXALLOWABLE)?;
    }
    Ok(fd)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Exposure, Policy, ServicePort};

    #[tokio::test]
    async fn a_frontend_past_the_limit_of_sockets_opens_once_there_is_room() {
        let (mut listeners, settings) = (Listeners::default(), Settings::default());
        let mut others: Vec<_> = std::iter::from_fn(|| listeners.sockets.try_take()).collect();
        let frontend = Frontend { address: ([127, 0, 0, 1], 0).into(), protocol: Protocol::Tcp };
        let route = Route {
            exposure: Exposure::ClusterIp,
            policy: Policy::Cluster,
            port: Default::default(),
        };
        let error = listeners.set(frontend, Some(&route), &settings).await.unwrap_err().to_string();
        assert!(error.contains(&format!("of at most {} for Services", others.len())), "{error}");
        others.pop();
        listeners.set(frontend, Some(&route), &settings).await.unwrap();
        assert_eq!(listeners.failed().count(), 0);
    }

    #[tokio::test]
    async fn the_namespace_with_the_most_sockets_gives_way_until_both_have_as_many() {
        let mut listeners = Listeners { most_sockets: 5, published: || 1, ..Listeners::default() };
        let at = |last: u8| Frontend::new([127, 0, 0, last].into(), 0, Protocol::Tcp);
        for (last, name, opens) in [
            (1, "busy/a", true),
            (2, "busy/b", true),
            (3, "busy/c", true),
            (4, "busy/d", true),
            (5, "busy/e", false),
            (6, "calm/a", true),
            (7, "calm/b", true),
            (8, "calm/c", false),
            (4, "busy/d", false),
        ] {
            let port = ServicePort { name: name.to_owned(), ..Default::default() }.into();
            let route = Route { exposure: Exposure::ClusterIp, policy: Policy::Cluster, port };
            let outcome = listeners.set(at(last), Some(&route), &Settings::default()).await;
            assert_eq!(outcome.is_ok(), opens, "{name}");
        }
        assert!([1, 2, 6, 7].iter().all(|last| listeners.open.contains_key(&at(*last))));
        listeners.published = || 2;
        listeners.yield_to_published().await;
        assert_eq!(listeners.open.len(), 3);
    }
}
