//! Addresses of this host.

use std::net::{IpAddr, SocketAddr, UdpSocket};

use anyhow::anyhow;
use tokio::net::TcpListener;

/// Binds a port. `flags` are those that choose another.
pub async fn listen(address: SocketAddr, flags: &str) -> anyhow::Result<TcpListener> {
    let bound = TcpListener::bind(address).await;
    bound.map_err(|error| anyhow!("cannot listen on {address}: {error}; choose with {flags}"))
}

/// URL of a listener for programs on this host.
pub fn local_url(listener: &TcpListener) -> std::io::Result<String> {
    let address = listener.local_addr()?;
    let ip = match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => IpAddr::from([127, 0, 0, 1]),
        IpAddr::V6(ip) if ip.is_unspecified() => IpAddr::V6(std::net::Ipv6Addr::LOCALHOST),
        ip => ip,
    };
    Ok(format!("https://{}", SocketAddr::new(ip, address.port())))
}

/// Address at which other hosts reach this one: `bind_address`, or, if that is unspecified, the source
/// address of the default route. Sends no packet.
pub fn advertised_address(bind_address: IpAddr) -> IpAddr {
    if !bind_address.is_unspecified() {
        return bind_address;
    }
    default_source().unwrap_or(IpAddr::from([127, 0, 0, 1]))
}

/// Source address of the default route, by way of an address of TEST-NET-1.
pub fn default_source() -> Option<IpAddr> {
    source_towards(IpAddr::from([192, 0, 2, 1]))
}

/// Source address of the route to an IPv4 address. Connecting a datagram socket only looks up the route.
pub fn source_towards(target: IpAddr) -> Option<IpAddr> {
    let socket = UdpSocket::bind("0.0.0.0:0").ok()?;
    socket.connect((target, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip()).filter(|source| !source.is_unspecified())
}
