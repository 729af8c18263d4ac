//! The listening sockets: the node's ports, and one for each port of a Gateway's Service.

use std::collections::{HashMap, HashSet};
use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use http_server::budget::{Purpose, Room};
use http_server::{Client, Limits, Listener, Named, Reception, Receptionist, Security, Socket};
use network::Protocol;
use network::handover::Handover;
use network::shortcut::{self, Offers};
use nix::sys::socket::{setsockopt, sockopt};
use proxy_http::heads::MAX_HEAD_BYTES;
use proxy_http::memory::{CONNECTION_WINDOW, Entrance, MAX_STREAMS, paced};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use super::config::NodePort;
use super::forward::Forwarder;
use super::relay;
use super::table::Greeter;
use super::visit::{Door, Visit};
use crate::gateway::ports::{Family, Mode};
use crate::model::Frontend;

const KEEPALIVE_SECONDS: u32 = 300;
const OFFERS_PAUSE: Duration = Duration::from_millis(100);
const OF_GATEWAY: &str = "of gateway";

/// The clients of all doors leave a third of the descriptors for connections to endpoints.
pub fn limits() -> Limits {
    let purpose = Purpose::Services;
    Limits {
        connections: Room::most_descriptors(purpose) / 3 * 2,
        purpose,
        head_bytes: MAX_HEAD_BYTES,
        max_streams: MAX_STREAMS,
        connection_window: CONNECTION_WINDOW,
        ..Limits::DEFAULT
    }
}

pub struct Doors {
    pub forwarder: Arc<Forwarder>,
    pub handover: Handover,
    /// Has each door until its last client has finished.
    pub serving: TaskTracker,
    pub stop: CancellationToken,
    pub open: HashMap<Door, Open>,
}

pub struct Open {
    pub port: u16,
    /// Held, so that a successor is offered it.
    _sockets: Vec<Arc<OwnedFd>>,
    _retire: DropGuard,
}

impl Doors {
    /// Opens what is missing, and retires the rest, whose running requests go on. False if a door stays shut.
    /// New sockets of Gateways are bound to `bridge`.
    pub fn update(&mut self, bridge: SocketAddr) -> bool {
        let of_node = self.forwarder.ports.iter().map(|port| Door::Node(port.usual));
        let wanted: HashSet<_> =
            self.forwarder.table.borrow().ports.keys().cloned().chain(of_node).collect();
        self.open.retain(|door, _| wanted.contains(door));
        for door in wanted.iter().filter(|door| !self.open.contains_key(door)).collect::<Vec<_>>() {
            match self.start(door, bridge) {
                Ok(open) => _ = self.open.insert(door.clone(), open),
                Err(error) => tracing::warn!(%error, "cannot listen for {}", name(door)),
            }
        }
        self.open.len() == wanted.len()
    }

    /// True if a predecessor has passed on sockets of Gateways.
    pub fn has_inherited_gateways(&self) -> bool {
        self.open.is_empty() && self.handover.sockets().keys().any(|name| name.contains(OF_GATEWAY))
    }

    fn start(&self, door: &Door, bridge: SocketAddr) -> io::Result<Open> {
        let socket = match (self.handover.find(&name(door)), door) {
            (Some(socket), _) => socket,
            (None, Door::Node(_)) => return Err(io::ErrorKind::NotFound.into()),
            (None, Door::Own(..)) => {
                let frontend = Frontend { address: bridge, protocol: Protocol::Tcp };
                Arc::new(network::node_netns::open(move || crate::userspace::bind(frontend))?)
            }
        };
        self.handover.offer(&name(door), &socket);
        let retired = self.handover.retired.child_token();
        let address = self.accept(door, &socket, &retired)?;
        let port = address.port();
        let mut sockets = vec![socket];
        // Without root, the node's process relays the pods to loopback.
        if address.ip().is_loopback()
            && !bridge.ip().is_loopback()
            && self.forwarder.origins.is_none()
        {
            match self.open_to_pods(door, SocketAddr::new(bridge.ip(), port), &retired) {
                Ok(socket) => sockets.push(socket),
                Err(error) => tracing::warn!(%error, "pods do not reach port {port} of their node"),
            }
        }
        if matches!(door, Door::Node(_))
            && network::isolation::is_inside()
            && let Err(error) = self.take_offers(door, port, retired.clone())
        {
            tracing::warn!(%error, "the machine's clients reach port {port} through a relay");
        }
        Ok(Open { port, _sockets: sockets, _retire: retired.drop_guard() })
    }

    /// Serves the clients of one socket until it is `retired`, and returns its address.
    fn accept(
        &self,
        door: &Door,
        socket: &OwnedFd,
        retired: &CancellationToken,
    ) -> io::Result<SocketAddr> {
        // Connections inherit it. Nothing else finds a relayed client that has vanished.
        setsockopt(socket, sockopt::KeepAlive, &true)?;
        setsockopt(socket, sockopt::TcpKeepIdle, &KEEPALIVE_SECONDS)?;
        let listener = TcpListener::from_std(socket.try_clone()?.into())?;
        let address = listener.local_addr()?;
        let entrance = Entrance::new(self.forwarder.transport.ledger.clone());
        let listener = Listener::Accounted(listener, retired.clone(), entrance);
        let serving = serve(self.forwarder.clone(), door.clone(), listener, self.stop.clone());
        base::task::spawn(self.serving.track_future(serving));
        Ok(address)
    }

    /// Gives a port of the node's loopback a second socket at the bridge, where the pods reach it.
    fn open_to_pods(
        &self,
        door: &Door,
        address: SocketAddr,
        retired: &CancellationToken,
    ) -> io::Result<Arc<OwnedFd>> {
        let name = format!("{address} for pods");
        let socket = match self.handover.find(&name) {
            Some(socket) => socket,
            None => {
                Arc::new(crate::userspace::bind(Frontend { address, protocol: Protocol::Tcp })?)
            }
        };
        self.handover.offer(&name, &socket);
        self.accept(door, &socket, retired)?;
        Ok(socket)
    }

    /// Serves the clients that the machine's process passes on for a port of this node.
    fn take_offers(&self, door: &Door, port: u16, retired: CancellationToken) -> io::Result<()> {
        let name = format!("offers for port {port}");
        let runtime_dir = &self.forwarder.intake.spool_directory;
        let socket = match self.handover.find(&name) {
            Some(socket) => socket,
            None => Arc::new(shortcut::bind(runtime_dir, port)?),
        };
        self.handover.offer(&name, &socket);
        let (forwarder, door) = (self.forwarder.clone(), door.clone());
        let (serving, stop) = (self.serving.clone(), self.stop.clone());
        base::task::spawn(async move {
            // A cut stops one server with its connections, and the next takes the clients that come after the cut.
            while !retired.is_cancelled() && !stop.is_cancelled() {
                let cut = stop.child_token();
                let (table, own) = (forwarder.table.clone(), door.clone());
                // A TCP route would connect to its backend for the relay's unused connection too.
                let is_wanted = Box::new(move || table.borrow().family(&own) != Some(Family::Tcp));
                let offers =
                    socket.try_clone().and_then(|own| Offers::new(own, is_wanted, cut.clone()));
                let Ok(offers) = offers else {
                    // For want of descriptors. To give up would leave the clients that are offered without an answer.
                    tokio::time::sleep(OFFERS_PAUSE).await;
                    continue;
                };
                let entrance = Entrance::new(forwarder.transport.ledger.clone());
                let listener = Listener::Passed(Box::new(offers), retired.clone(), entrance);
                let server = serve(forwarder.clone(), door.clone(), listener, cut.clone());
                base::task::spawn(serving.track_future(server));
                retired.run_until_cancelled(cut.cancelled()).await;
            }
        });
        Ok(())
    }
}

/// Passes between releases.
fn name(door: &Door) -> String {
    match door {
        Door::Node(usual) => NodePort::socket_name(*usual),
        Door::Own(uid, port) => format!("port {port} {OF_GATEWAY} {uid}"),
    }
}

pub async fn serve(
    forwarder: Arc<Forwarder>,
    door: Door,
    listener: Listener,
    stop: CancellationToken,
) {
    let mut limits = limits();
    if matches!(listener, Listener::Passed(..)) {
        // As if their relay had ended.
        limits.drain_timeout = std::time::Duration::ZERO;
    }
    let room = forwarder.clients.clone();
    let receptionist = DoorReceptionist { forwarder: forwarder.clone(), door: door.clone() };
    let security = Security::Chosen(Arc::new(receptionist));
    let service = move |client: &Client| {
        let (forwarder, visit) =
            (forwarder.clone(), Arc::new(Visit::new(door.clone(), client.clone())));
        tower::service_fn(move |request| {
            let forwarder = forwarder.clone();
            let visit = visit.clone();
            // The future is large, and each adapter around it would copy it.
            Box::pin(paced(move || forwarder.answer(request, visit))).map(Ok)
        })
    };
    http_server::serve_within(room, listener, security, limits, service, stop).await;
}

struct DoorReceptionist {
    forwarder: Arc<Forwarder>,
    door: Door,
}

impl Receptionist for DoorReceptionist {
    fn announced<'a>(
        &'a self,
        stream: &'a mut TcpStream,
        peer: SocketAddr,
    ) -> BoxFuture<'a, io::Result<Option<SocketAddr>>> {
        Box::pin(self.forwarder.announced(stream, peer))
    }

    fn receive(&self) -> Reception {
        receive(&self.forwarder, &self.door)
    }

    fn adapt(&self, socket: Box<dyn Socket>) -> Box<dyn Socket> {
        proxy_http::targets::escaping(socket)
    }
}

fn receive(forwarder: &Arc<Forwarder>, door: &Door) -> Reception {
    let (forwarder, door) = (forwarder.clone(), door.clone());
    let family = forwarder.table.borrow().family(&door);
    match family {
        Some(Family::Http) => Reception::Http,
        Some(Family::Tls) => Reception::ByName(Box::new(move |name| {
            greet(&forwarder, &door, name.unwrap_or_default())
        })),
        Some(Family::Tcp) => match greet(&forwarder, &door, "") {
            Some(Named::Passthrough(relay)) => Reception::Relay(relay),
            _ => Reception::Close,
        },
        None => Reception::Close,
    }
}

fn greet(forwarder: &Arc<Forwarder>, door: &Door, name: &str) -> Option<Named> {
    let (table, name) = (forwarder.table.borrow(), name.trim_end_matches('.').to_ascii_lowercase());
    let listener = match table.greeter(door, &name)? {
        Greeter::Ingresses(tls) => return Some(Named::Https(tls.clone())),
        Greeter::Passthrough(rule) => {
            let relay = relay::for_ingress(forwarder.clone(), door.clone(), name, rule.clone());
            return Some(Named::Passthrough(relay));
        }
        Greeter::Traefik(backend) => {
            let relay = relay::for_traefik(forwarder.clone(), door.clone(), name, backend.clone());
            return Some(Named::Passthrough(relay));
        }
        Greeter::Gateway(listener) => listener,
    };
    let relay = || {
        let rule = listener.stream(&name)?.clone();
        Some(relay::for_gateway(forwarder.clone(), door.clone(), name.clone(), listener, rule))
    };
    match &listener.mode {
        Mode::Https(tls, _) => Some(Named::Https(tls.clone())),
        Mode::Terminate(tls) => Some(Named::Terminate(tls.clone(), relay()?)),
        Mode::Passthrough => relay().map(Named::Passthrough),
        Mode::Http | Mode::Broken => None,
    }
}
