//! Copying between clients and endpoints.

use std::collections::HashMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use http_server::Accounting;
use http_server::budget::{Room, Slot};
use network::{Protocol, egress, netns, node_netns, transparent};
use proxy_http::memory::{self, Ledger};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UdpSocket};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::balancer::Balancer;
use crate::model::Family;
use crate::policy::{Connection, Gate};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Endpoints that are tried for one connection.
const CONNECT_ATTEMPTS: usize = 3;
/// Pause after a failed `accept`, which is for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// As conntrack's timeout for UDP.
const FLOW_TIMEOUT: Duration = Duration::from_secs(30);
/// UDP flows of one socket. Beyond, the least recently used ends: DNS clients take a port per query.
const MAX_FLOWS: usize = 128;
/// Datagrams that wait in one flow; more are dropped.
const FLOW_QUEUE: usize = 64;
const MAX_DATAGRAM: usize = 65_535;

/// Shared by the ports that other hosts can reach. The reverse proxy has its own, because relays that wait for it
/// must not take its room.
pub static EXPOSED_LEDGER: LazyLock<Arc<Ledger>> = LazyLock::new(Ledger::for_process);

#[derive(Clone)]
pub struct Relay {
    balancer: Arc<Mutex<Balancer>>,
    /// Its connections or flows.
    room: Room,
    gate: Gate,
    /// The network namespace from which endpoints are reached, unless that is the pods' own.
    pub namespace: Option<Arc<str>>,
    pub transparency: Transparency,
    /// Bounds the memory of TCP connections.
    pub ledger: Option<Arc<Ledger>>,
}

/// The clients whose address an endpoint sees in place of the node's.
#[derive(Clone, Copy)]
pub enum Transparency {
    None,
    /// Those on other hosts. The gate has judged the host's own programs and pods.
    OtherHosts,
    /// All but those on loopback.
    All,
}

struct Flow {
    endpoint: SocketAddr,
    datagrams: mpsc::Sender<Vec<u8>>,
    used: Instant,
    /// Held by the flow's task.
    slot: Weak<Slot>,
}

fn open_in<T: Send + 'static>(
    namespace: Option<&str>,
    open: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    match namespace {
        Some(name) => netns::within(name, open).map_err(io::Error::other)?,
        None => node_netns::open(open),
    }
}

async fn connect_from(
    namespace: Option<&str>,
    source: Option<Ipv4Addr>,
    endpoint: SocketAddr,
) -> io::Result<TcpStream> {
    let new = if endpoint.is_ipv4() { TcpSocket::new_v4 } else { TcpSocket::new_v6 };
    let socket = open_in(namespace, move || source.map_or_else(new, transparent::tcp_socket))?;
    let stream = socket.connect(endpoint).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

impl Relay {
    pub fn new(balancer: Balancer, room: Room, gate: Gate) -> Self {
        Self {
            balancer: Arc::new(Mutex::new(balancer)),
            room,
            gate,
            namespace: None,
            transparency: Transparency::None,
            ledger: None,
        }
    }

    /// The address to connect from for a client, unless it is the node's.
    fn source(&self, client: SocketAddr, protocol: Protocol) -> Option<Ipv4Addr> {
        match self.transparency {
            Transparency::None => None,
            Transparency::OtherHosts => {
                transparent::source(client, protocol).filter(|_| !egress::is_of_host(client.ip()))
            }
            Transparency::All => transparent::source(client, protocol)
                .filter(|source| !self.is_served_as_loopback(*source)),
        }
    }

    /// True for a program of this machine if the kernel cannot pass on addresses. Other clients are refused then.
    fn is_served_as_loopback(&self, source: Ipv4Addr) -> bool {
        egress::is_of_host(source.into())
            && open_in(self.namespace.as_deref(), || Ok(transparent::is_unsupported()))
                .unwrap_or(false)
    }

    pub fn balancer(&self) -> MutexGuard<'_, Balancer> {
        self.balancer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub async fn serve_tcp(self, listener: TcpListener, _slot: Slot) {
        let entrance = self.ledger.clone().map(memory::Entrance::new);
        let mut connections = JoinSet::new();
        loop {
            let accepted = listener
                .accept()
                .await
                .inspect_err(|error| tracing::debug!(%error, "cannot accept a client"));
            let Ok((client, from)) = accepted else {
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            };
            while connections.try_join_next().is_some() {}
            let account = match entrance.clone() {
                Some(entrance) => Some(entrance.admit(from).await),
                None => None,
            };
            let slot = self.room.take().await;
            let relay = self.clone();
            let serving = async move {
                if let Some(tenant) = relay.room.tenant() {
                    memory::charge_to_tenant(tenant);
                }
                if let Err(error) = relay.connection(&slot, client, from).await {
                    tracing::debug!(%error, "a relayed connection has ended");
                }
            };
            match account {
                Some(account) => connections.spawn(account.run(Box::pin(serving))),
                None => connections.spawn(serving),
            };
        }
    }

    async fn connection(&self, slot: &Slot, client: TcpStream, from: SocketAddr) -> io::Result<()> {
        client.set_nodelay(true)?;
        let source = self.source(from, Protocol::Tcp);
        for _ in 0..CONNECT_ATTEMPTS {
            let Some(endpoint) = self.balancer().choose(from.ip(), Instant::now()) else { break };
            let connection = Connection::new(from, endpoint, Protocol::Tcp);
            if self.gate.allows(&connection)
                && let Ok(Ok(server)) =
                    timeout(CONNECT_TIMEOUT, self.connect(source, endpoint)).await
            {
                if Box::pin(network::shortcut::offer(&client, &server)).await {
                    return Ok(());
                }
                let copy = memory::relay(slot, client, server);
                return self
                    .gate
                    .clone()
                    .while_allowed(connection, copy)
                    .await
                    .transpose()
                    .map(drop);
            }
            self.balancer().forget(from.ip());
        }
        Ok(())
    }

    async fn connect(
        &self,
        source: Option<Ipv4Addr>,
        endpoint: SocketAddr,
    ) -> io::Result<TcpStream> {
        let (namespace, fallback) = (self.namespace.as_deref(), self.balancer().fallback);
        match (connect_from(namespace, source, endpoint).await, fallback) {
            (Err(error), Some(fallback)) if error.kind() == io::ErrorKind::ConnectionRefused => {
                connect_from(namespace, source, fallback).await
            }
            (connected, _) => connected,
        }
    }

    /// One task owns the socket, so that the port is free as soon as that has ended.
    pub async fn serve_udp(self, socket: UdpSocket, _slot: Slot) {
        let (answers, mut answered) = mpsc::channel::<(Vec<u8>, SocketAddr)>(FLOW_QUEUE);
        let (mut flows, mut buffer) = (HashMap::new(), vec![0; MAX_DATAGRAM]);
        loop {
            tokio::select! {
                Some((answer, client)) = answered.recv() => {
                    let _ = socket.send_to(&answer, client).await;
                }
                received = socket.recv_from(&mut buffer) => {
                    let Ok((length, client)) = received else { continue };
                    if let Some(flow) = self.take_flow(&mut flows, client, &answers) {
                        let _ = flow.datagrams.try_send(buffer[..length].to_vec());
                        flows.insert(client, flow);
                    }
                }
            }
        }
    }

    /// The client's flow if its endpoint still serves, else a new one. A flow's task ends with the value.
    fn take_flow(
        &self,
        flows: &mut HashMap<SocketAddr, Flow>,
        client: SocketAddr,
        answers: &mpsc::Sender<(Vec<u8>, SocketAddr)>,
    ) -> Option<Flow> {
        let used = Instant::now();
        let is_allowed = |endpoint: &SocketAddr| {
            self.gate.allows(&Connection::new(client, *endpoint, Protocol::Udp))
        };
        if let Some(flow) = flows.remove(&client)
            && !flow.datagrams.is_closed()
            && self.balancer().route.port.has(flow.endpoint)
            && is_allowed(&flow.endpoint)
        {
            return Some(Flow { used, ..flow });
        }
        let endpoint = self.balancer().choose(client.ip(), used).filter(is_allowed)?;
        let fresh = || self.room.try_take().map(Arc::new);
        let held = if flows.len() >= MAX_FLOWS {
            end_oldest(flows).or_else(fresh)?
        } else {
            fresh().or_else(|| end_oldest(flows))?
        };
        let (datagrams, queue) = mpsc::channel(FLOW_QUEUE);
        let (slot, answers) = (Arc::downgrade(&held), answers.clone());
        let namespace = self.namespace.clone();
        let source = self.source(client, Protocol::Udp);
        tokio::spawn(async move {
            let _held = held;
            exchange(namespace.as_deref(), source, endpoint, queue, |answer| {
                _ = answers.try_send((answer, client))
            })
            .await
        });
        Some(Flow { endpoint, datagrams, used, slot })
    }
}

/// Ends the least recently used flow, and returns its slot if it still has one.
fn end_oldest(flows: &mut HashMap<SocketAddr, Flow>) -> Option<Arc<Slot>> {
    let oldest = *flows.iter().min_by_key(|(_, flow)| flow.used)?.0;
    let flow = flows.remove(&oldest)?;
    flow.slot.upgrade()
}

async fn exchange(
    namespace: Option<&str>,
    source: Option<Ipv4Addr>,
    endpoint: SocketAddr,
    mut datagrams: mpsc::Receiver<Vec<u8>>,
    answer: impl Fn(Vec<u8>),
) -> io::Result<()> {
    let any = (Family::of(endpoint.ip()).unspecified(), 0);
    let socket = open_in(namespace, move || match source {
        Some(source) => transparent::udp_socket(source),
        None => std::net::UdpSocket::bind(any),
    })?;
    socket.connect(endpoint)?;
    socket.set_nonblocking(true)?;
    let (socket, mut buffer) = (UdpSocket::from_std(socket)?, vec![0; MAX_DATAGRAM]);
    loop {
        tokio::select! {
            datagram = datagrams.recv() => match datagram {
                Some(datagram) => _ = socket.send(&datagram).await?,
                None => return Ok(()),
            },
            length = timeout(FLOW_TIMEOUT, socket.recv(&mut buffer)) => {
                answer(buffer[..length??].to_vec());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use http_server::budget::Purpose;
    use tokio::io::AsyncReadExt;

    use super::*;
    use crate::model::{Exposure, Policy, Route, ServicePort};

    #[tokio::test]
    async fn paused_downloads_give_way_to_new_clients() {
        let endpoint = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let cluster = vec![endpoint.local_addr().unwrap()];
        let port = ServicePort { cluster, ..Default::default() }.into();
        let route = Route { exposure: Exposure::ClusterIp, policy: Policy::Cluster, port };
        let room = Room::new(Purpose::Services, 2, usize::MAX);
        let ledger = Ledger::with_limit(1 << 20);
        let mut relay = Relay::new(Balancer::new(route, None), room.clone(), Gate::open());
        relay.ledger = Some(ledger.clone());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(relay.serve_tcp(listener, room.take().await));
        let mut paused = Vec::new();
        for _ in 0..30 {
            let mut client = TcpStream::connect(address).await.unwrap();
            let (mut server, _) = endpoint.accept().await.unwrap();
            tokio::spawn(
                async move { tokio::io::copy(&mut tokio::io::repeat(7), &mut server).await },
            );
            let first = client.read_u8().await.ok();
            paused.push((client, first));
        }
        assert_eq!(paused[0].1, Some(7));
        assert!(ledger.usage().displaced > 0);
    }

    #[tokio::test]
    async fn a_flow_past_the_limit_of_a_frontend_ends_the_least_recently_used() {
        let endpoint = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let cluster = vec![endpoint.local_addr().unwrap()];
        let port = ServicePort { cluster, ..Default::default() }.into();
        let route = Route { exposure: Exposure::ClusterIp, policy: Policy::Cluster, port };
        let room = Room::new(Purpose::Services, 1, usize::MAX);
        let relay = Relay::new(Balancer::new(route, None), room, Gate::open());
        let ((answers, _answered), mut flows) = (mpsc::channel(1), HashMap::new());
        let (client, start) =
            (|port: u16| SocketAddr::from(([127, 0, 0, 1], port)), Instant::now());
        for (second, port) in (0..).zip((1..=128).chain([1, 129])) {
            let flow = relay.take_flow(&mut flows, client(port), &answers).expect("a flow");
            flows.insert(client(port), Flow { used: start + Duration::from_secs(second), ..flow });
        }
        let ended: Vec<u16> =
            (1..=129).filter(|port| !flows.contains_key(&client(*port))).collect();
        assert_eq!(ended, [2]);
    }
}
