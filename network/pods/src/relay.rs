//! The back end `udp`: each IP packet of a TUN interface as one datagram.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};

use ipnet::{IpNet, Ipv4Net};
use network::overlay::{NextHop, Tun};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use crate::plan::Hops;

const MAX_PACKET: usize = u16::MAX as usize;

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Endpoint {
    pub address: SocketAddrV4,
    pub subnet: Ipv4Net,
    pub mtu: u32,
}

pub struct Relay {
    pub index: u32,
    endpoint: Endpoint,
    peers: watch::Sender<Peers>,
    task: AbortOnDropHandle<io::Result<()>>,
}

#[derive(Default)]
struct Peers {
    /// Sorted and disjoint.
    ranges: Vec<(IpNet, Ipv4Addr)>,
    hosts: BTreeSet<IpAddr>,
    /// The ranges of this node.
    own: Vec<IpNet>,
}

struct Pump {
    tun: AsyncFd<File>,
    socket: UdpSocket,
    endpoint: Endpoint,
    peers: watch::Receiver<Peers>,
}

impl Relay {
    pub async fn start(Tun { file, index }: Tun, endpoint: Endpoint) -> io::Result<Self> {
        let (peers, socket) = (watch::Sender::default(), UdpSocket::bind(endpoint.address).await?);
        // SAFETY: a `File` owns its descriptor, and nothing replaces this one.
        let tun = unsafe { AsyncFd::register(file) }?;
        let pump = Pump { tun, socket, endpoint, peers: peers.subscribe() };
        let task =
            tokio::spawn(async move { tokio::try_join!(pump.send(), pump.receive()).map(drop) });
        Ok(Self { index, endpoint, peers, task: AbortOnDropHandle::new(task) })
    }

    /// False too after a failure, as when the interface was deleted.
    pub fn serves(&self, endpoint: Endpoint) -> bool {
        self.endpoint == endpoint && !self.task.is_finished()
    }

    pub fn set_peers(&self, hops: &Hops, own: Vec<IpNet>) {
        self.peers.send_replace(Peers::of(hops, own));
    }

    /// Returns when the interface and the port are free.
    pub async fn stop(self) {
        self.task.abort();
        if let Ok(Err(error)) = self.task.await {
            tracing::warn!(%error, "the relay of packets to other hosts had failed");
        }
    }
}

impl Peers {
    fn of(hops: &Hops, own: Vec<IpNet>) -> Self {
        let mut peers = Self { own, ..Self::default() };
        for (range, hop) in hops {
            if let NextHop::Tun(host) = *hop {
                peers.ranges.push((*range, host));
                peers.hosts.insert(host.into());
            }
        }
        peers
    }

    fn host_of(&self, packet: &[u8]) -> Option<Ipv4Addr> {
        let to = destination(packet)?;
        let (range, host) =
            self.ranges.get(self.ranges.partition_point(|(range, _)| range.broadcast() < to))?;
        range.contains(&to).then_some(*host)
    }

    /// Only nodes may send, and only to this node's pods: the port must not be a way into other networks.
    fn admit(&self, sender: IpAddr, packet: &[u8]) -> bool {
        self.hosts.contains(&sender)
            && destination(packet).is_some_and(|to| self.own.iter().any(|own| own.contains(&to)))
    }
}

/// A packet that cannot be passed on is dropped, as by any router.
impl Pump {
    async fn send(&self) -> io::Result<()> {
        let mut packet = vec![0; MAX_PACKET];
        loop {
            let interest = Interest::READABLE | Interest::ERROR;
            let length = self.tun.async_io(interest, |mut file| file.read(&mut packet)).await?;
            let Some(host) = self.peers.borrow().host_of(&packet[..length]) else { continue };
            let _ = self
                .socket
                .send_to(&packet[..length], SocketAddr::from((host, self.endpoint.address.port())))
                .await;
        }
    }

    async fn receive(&self) -> io::Result<()> {
        let mut packet = vec![0; MAX_PACKET];
        loop {
            let (length, sender) = self.socket.recv_from(&mut packet).await?;
            if self.peers.borrow().admit(sender.ip(), &packet[..length]) {
                let _ = self.tun.get_ref().write_all(&packet[..length]);
            }
        }
    }
}

fn destination(packet: &[u8]) -> Option<IpAddr> {
    match packet.first()? >> 4 {
        4 => packet.get(16..)?.first_chunk::<4>().copied().map(IpAddr::from),
        6 => packet.get(24..)?.first_chunk::<16>().copied().map(IpAddr::from),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_pass_only_between_nodes_and_their_pods() {
        let range = |third| IpNet::new_assert([10u8, 1, third, 0].into(), 24);
        let host = |last| Ipv4Addr::new(192, 0, 2, last);
        let packet = |third| [&[0x45; 16][..], &[10, 1, third, 255]].concat();
        let peers = Peers::of(
            &[1, 3].map(|number| (range(number), NextHop::Tun(host(number)))).into(),
            vec![range(0)],
        );
        let hosts = [1, 2, 3, 4].map(|third| peers.host_of(&packet(third)));
        assert_eq!(hosts, [Some(host(1)), None, Some(host(3)), None]);
        for (sender, packet, passes) in
            [(1, packet(0), true), (2, packet(0), false), (1, packet(3), false), (1, vec![], false)]
        {
            assert_eq!(peers.admit(host(sender).into(), &packet), passes);
        }
    }
}
