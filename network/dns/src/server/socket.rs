//! Opening of listening sockets, possibly in another network namespace.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::sys::socket::{SockaddrStorage, setsockopt, sockopt};
use tokio::net::{TcpListener, UdpSocket};

use super::Environment;

/// Attempts to find a port that is free for both TCP and UDP.
const FREE_PORT_ATTEMPTS: usize = 16;

/// Runs the opening of a socket in the network namespace of the clients.
pub type OpenSocket = fn(Box<dyn FnOnce() -> io::Result<OwnedFd> + Send>) -> io::Result<OwnedFd>;

pub fn socket_address(address: &SockaddrStorage) -> Option<SocketAddr> {
    let v4 = address.as_sockaddr_in().map(|address| SocketAddr::V4((*address).into()));
    v4.or_else(|| address.as_sockaddr_in6().map(|address| SocketAddr::V6((*address).into())))
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    Dns,
    Http,
}

pub struct Sockets {
    pub address: SocketAddr,
    pub tcp: TcpListener,
    /// Only for DNS.
    pub udp: Option<UdpSocket>,
}

impl Sockets {
    pub fn open(
        environment: &Environment,
        protocol: Protocol,
        mut address: SocketAddr,
    ) -> Result<Self, String> {
        let may_move = environment.only_address.is_some() || address.port() == 0;
        for _ in 0..FREE_PORT_ATTEMPTS {
            let error = match Self::bind(environment.open_socket, protocol, address) {
                Ok(sockets) => return Ok(sockets),
                Err(error) => error,
            };
            match error.raw_os_error().map(Errno::from_raw) {
                Some(Errno::EADDRINUSE | Errno::EACCES) if may_move => address.set_port(0),
                Some(Errno::EAFNOSUPPORT) if address.ip().is_unspecified() => {
                    address.set_ip(Ipv4Addr::UNSPECIFIED.into());
                }
                _ => {
                    return Err(format!(
                        "cannot listen on {address}: {error}; choose another address or port"
                    ));
                }
            }
        }
        Err(format!("no port of {} is free", address.ip()))
    }

    fn bind(open: OpenSocket, protocol: Protocol, address: SocketAddr) -> io::Result<Self> {
        let tcp = open(Box::new(move || std::net::TcpListener::bind(address).map(Into::into)))?;
        let tcp = std::net::TcpListener::from(tcp);
        tcp.set_nonblocking(true)?;
        let address = tcp.local_addr()?;
        let udp = (protocol == Protocol::Dns).then(|| bind_udp(open, address)).transpose()?;
        Ok(Self { address, tcp: TcpListener::from_std(tcp)?, udp })
    }
}

fn bind_udp(open: OpenSocket, address: SocketAddr) -> io::Result<UdpSocket> {
    let udp = open(Box::new(move || std::net::UdpSocket::bind(address).map(Into::into)))?;
    let udp = std::net::UdpSocket::from(udp);
    udp.set_nonblocking(true)?;
    // A response must come from the address that was asked.
    match address {
        _ if !address.ip().is_unspecified() => {}
        SocketAddr::V4(_) => setsockopt(&udp, sockopt::Ipv4PacketInfo, &true)?,
        SocketAddr::V6(_) => setsockopt(&udp, sockopt::Ipv6RecvPacketInfo, &true)?,
    }
    UdpSocket::from_std(udp)
}
