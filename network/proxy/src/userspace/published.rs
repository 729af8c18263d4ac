//! Ports of the host that lead to one port at a node's address, as a container's published ports do.

use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;

use http_server::budget::{Purpose, Room};
use network::Protocol;
use tokio::net::{TcpListener, UdpSocket};

use super::balancer::Balancer;
use super::listeners::{MAX_SOCKETS, bind};
use super::relay::Relay;
use crate::model::{Exposure, Frontend, Policy, Route, ServicePort};
use crate::policy::Gate;

/// A port that is bound and not served yet.
pub struct Published {
    socket: OwnedFd,
    protocol: Protocol,
}

impl Published {
    pub fn bind(address: SocketAddr, protocol: Protocol) -> io::Result<Self> {
        Ok(Self { socket: bind(Frontend { address, protocol })?, protocol })
    }

    /// Relays to `target` in the pods' network until it is dropped. Pods see the node as their client.
    pub async fn serve(self, target: SocketAddr) -> io::Result<()> {
        let port = ServicePort { cluster: vec![target], ..ServicePort::default() }.into();
        let route = Route { exposure: Exposure::NodePort, policy: Policy::Cluster, port };
        let mut balancer = Balancer::new(route, None);
        // While no pod has the target, it may be this very socket.
        balancer.refused = Some(target.ip());
        let room = Room::new(Purpose::Services, 2, MAX_SOCKETS);
        let slot = room.take().await;
        let relay = Relay::new(balancer, room, Gate::open());
        match self.protocol {
            Protocol::Tcp => {
                relay.serve_tcp(TcpListener::from_std(self.socket.into())?, slot).await;
            }
            Protocol::Udp | Protocol::Sctp => {
                relay.serve_udp(UdpSocket::from_std(self.socket.into())?, slot).await;
            }
        }
        Ok(())
    }
}
