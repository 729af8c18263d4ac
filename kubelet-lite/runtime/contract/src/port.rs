//! Ports of pods, and connections to them.

use std::io;

use futures::future::BoxFuture;
use tokio::net::TcpStream;

/// A port of the node and the pod's port that it leads to, as the pod's spec has them. The runtime
/// refuses those that it cannot serve.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostPort {
    /// Empty for TCP.
    pub protocol: String,
    /// Empty for all addresses of the node.
    pub host_ip: String,
    pub host_port: i32,
    pub container_port: i32,
}

/// Opens a TCP connection to a host and a port.
pub type Dial = for<'a> fn(&'a str, u16) -> BoxFuture<'a, io::Result<TcpStream>>;

/// The [`Dial`] of a process that is on the node's network.
pub fn dial_directly(host: &str, port: u16) -> BoxFuture<'_, io::Result<TcpStream>> {
    Box::pin(TcpStream::connect((host, port)))
}
