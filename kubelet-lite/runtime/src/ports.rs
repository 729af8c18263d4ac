//! The contract's ports in terms of the node's network.

use std::io;

use futures::future::BoxFuture;
use network::HostPort;
use runtime_contract::SandboxConfig;
use tokio::net::TcpStream;

/// The sandbox's host ports; an error for the first that cannot be served.
pub fn host_ports(config: &SandboxConfig) -> Result<Vec<HostPort>, network::Error> {
    let ports = config.host_ports.iter();
    ports
        .map(|port| {
            HostPort::parse(&port.host_ip, port.host_port, port.container_port, &port.protocol)
        })
        .collect()
}

/// Reaches pods also where the node has a network namespace of its own.
pub fn dial(host: &str, port: u16) -> BoxFuture<'_, io::Result<TcpStream>> {
    Box::pin(network::node_netns::connect(host, port))
}
