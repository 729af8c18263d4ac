//! Ports of the host that lead to one port at a node's address, as a container's published ports do.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use base::task::BoxFuture;
use http_server::budget::{Purpose, Room};
use network::{Protocol, node_netns, transparent};
use proxy_http::memory::Ledger;
use tokio::net::{TcpListener, UdpSocket};
use tokio::sync::watch;

use super::balancer::Balancer;
use super::listeners::{MAX_SOCKETS, bind, most_sockets};
use super::relay::{EXPOSED_LEDGER, Relay, Transparency};
use crate::model::{Exposure, Frontend, Policy, Route, ServicePort};
use crate::policy::Gate;

/// The number of ports that users and tenants have asked for.
static COUNT: AtomicUsize = AtomicUsize::new(0);

/// One of those ports. Without a limit, their sockets would leave no descriptor for a client.
struct Counted;

impl Counted {
    fn take() -> io::Result<Self> {
        let limit = most_sockets();
        let next = |count| (count < limit).then_some(count + 1);
        COUNT.try_update(Relaxed, Relaxed, next).map(|_| Self).map_err(|_| {
            let reason = format!(
                "the open files of this process suffice for {limit} published ports at most"
            );
            io::Error::new(io::ErrorKind::QuotaExceeded, reason)
        })
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        COUNT.fetch_sub(1, Relaxed);
    }
}

/// A port that is bound and not served yet.
pub struct Published {
    socket: OwnedFd,
    /// `None` for a port of the cluster itself.
    counted: Option<Counted>,
    purpose: Purpose,
    /// The owner of its connections. Which namespace serves a node's port is not known here, so a port is its own tenant.
    tenant: Option<Arc<str>>,
    protocol: Protocol,
    namespace: Option<Arc<str>>,
    is_transparent: bool,
    fallback: Option<SocketAddr>,
}

impl Published {
    /// The number of ports that a process can publish.
    pub(crate) fn limit() -> usize {
        most_sockets()
    }

    /// The number of ports that are published now.
    pub(super) fn count() -> usize {
        COUNT.load(Relaxed)
    }

    /// Fails with `QuotaExceeded` past the limit of such ports.
    pub fn bind(address: SocketAddr, protocol: Protocol) -> io::Result<Self> {
        Ok(Self {
            counted: Some(Counted::take()?),
            purpose: Purpose::Services,
            tenant: Some(address.to_string().into()),
            socket: bind(Frontend { address, protocol })?,
            protocol,
            namespace: None,
            is_transparent: true,
            fallback: None,
        })
    }

    /// `socket` listens already, and does not block.
    pub fn of_listener(socket: OwnedFd) -> Self {
        Self {
            socket,
            counted: None,
            tenant: Some("Ingresses and Gateways".into()),
            purpose: Purpose::Services,
            protocol: Protocol::Tcp,
            namespace: None,
            is_transparent: true,
            fallback: None,
        }
    }

    /// Counts its connections with all others of that Kubernetes namespace.
    pub(crate) fn for_namespace(self, namespace: Arc<str>) -> Self {
        Self { tenant: Some(namespace), ..self }
    }

    /// Reaches its target from the network namespace of this name.
    pub fn via(self, name: Option<&str>) -> Self {
        Self { namespace: name.map(Arc::from), ..self }
    }

    /// Leads TCP connections to `fallback` while nothing listens at the target of [`Self::serve`].
    pub fn or_else(self, fallback: Option<SocketAddr>) -> Self {
        Self { fallback, ..self }
    }

    /// Relays to `target` in the pods' network until it is dropped. The target sees the client's address.
    pub fn serve(self, target: SocketAddr) -> BoxFuture<'static, io::Result<()>> {
        Box::pin(async move {
            let mut balancer = Balancer::new(route(&[target.ip()], target.port()), None);
            // While no pod has the target, it may be this very socket.
            balancer.refused = Some(target.ip());
            balancer.fallback = self.fallback;
            let ledger = Some(EXPOSED_LEDGER.clone());
            if self.namespace.is_none() && !node_netns::is_separate() {
                transparent::ignore_relays(&self.socket)?;
                return self.relay(balancer, ledger, |_| transparent::maintain()).await;
            }
            self.relay(balancer, ledger, |_| async {}).await
        })
    }

    /// As [`Self::serve`], for clients on the target's own link. It sees the relay's address, or it would answer them
    /// directly.
    pub fn serve_on_link(mut self, target: SocketAddr) -> BoxFuture<'static, io::Result<()>> {
        self.is_transparent = false;
        let balancer = Balancer::new(route(&[target.ip()], target.port()), None);
        Box::pin(self.relay(balancer, Some(EXPOSED_LEDGER.clone()), |_| async {}))
    }

    /// Relays each new client to `port` of one of the present `hosts`, in turn. They are control planes, so the relay
    /// draws on the API's share of descriptors, which no traffic of pods can take.
    pub fn serve_among(
        mut self,
        mut hosts: watch::Receiver<Vec<IpAddr>>,
        port: u16,
    ) -> BoxFuture<'static, io::Result<()>> {
        self.purpose = Purpose::Api;
        self.tenant = None;
        Box::pin(async move {
            let balancer = Balancer::new(route(&hosts.borrow_and_update(), port), None);
            let follow = move |relay: Relay| async move {
                while hosts.changed().await.is_ok() {
                    relay.balancer().route = route(&hosts.borrow_and_update(), port);
                }
            };
            // These ports lead to the control planes, whose watches must not give way to a crowd at another port.
            self.relay(balancer, None, follow).await
        })
    }

    async fn relay<F: Future<Output = ()>>(
        self,
        balancer: Balancer,
        ledger: Option<Arc<Ledger>>,
        beside: impl FnOnce(Relay) -> F,
    ) -> io::Result<()> {
        let room = Room::new(self.purpose, 2, MAX_SOCKETS);
        let (_counted, slot) = (self.counted, room.take().await);
        let room = match self.tenant {
            Some(tenant) => room.for_tenant(tenant),
            None => room,
        };
        let mut relay = Relay::new(balancer, room, Gate::open());
        relay.namespace = self.namespace;
        if self.is_transparent {
            relay.transparency = Transparency::All;
        }
        relay.ledger = ledger;
        let beside = beside(relay.clone());
        match self.protocol {
            Protocol::Tcp => {
                let listener = TcpListener::from_std(self.socket.into())?;
                tokio::join!(relay.serve_tcp(listener, slot), beside);
            }
            Protocol::Udp | Protocol::Sctp => {
                let socket = UdpSocket::from_std(self.socket.into())?;
                tokio::join!(relay.serve_udp(socket, slot), beside);
            }
        }
        Ok(())
    }
}

fn route(hosts: &[IpAddr], port: u16) -> Route {
    let cluster = hosts.iter().map(|host| SocketAddr::new(*host, port)).collect();
    let port = ServicePort { cluster, ..ServicePort::default() }.into();
    Route { exposure: Exposure::NodePort, policy: Policy::Cluster, port }
}
