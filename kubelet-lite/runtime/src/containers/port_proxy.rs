//! Host ports of a node without root: connections are accepted on the host and passed on to the pod.
//!
//! With root the kernel does this (see [`network::NatTable`]).

use std::collections::HashMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use http_server::budget::{Purpose, Room, Slot};
use network::egress::OwnPort;
use network::{HostPort, PodPorts, Protocol, node_netns, reach, transparent};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};

/// Connections to one port at a time. More wait in the kernel's queue.
const CONNECTIONS: usize = 1024;
/// Pause after a failed `accept`, which is for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The open ports, by sandbox id.
#[derive(Debug, Default)]
pub(crate) struct PortProxy(Mutex<HashMap<String, Vec<Forward>>>);

/// Accepts connections to one port until it is dropped, which ends them.
#[derive(Debug)]
struct Forward {
    accepting: AbortHandle,
    _for_pods: Option<OwnPort>,
}

impl PortProxy {
    /// On failure none is open.
    pub(crate) async fn open(
        &self,
        sandbox_id: &str,
        namespace: &str,
        ports: PodPorts,
    ) -> Result<(), String> {
        let mut forwards = vec![];
        for port in &ports.ports {
            for narrowed in reach::host_ports(port) {
                let address = narrowed.host_ip.unwrap_or(Ipv4Addr::UNSPECIFIED);
                let listener = listen(port, address).await;
                let listener = listener.map_err(|reason| format!("hostPort {port}: {reason}"))?;
                let room =
                    Room::new(Purpose::Services, 2, CONNECTIONS).for_tenant(namespace.into());
                let accepting =
                    base::task::spawn(accept(listener, room, ports.address, port.container_port));
                // A pod that names loopback means the machine's programs alone.
                let is_for_pods = !port.host_ip.is_some_and(|own| own.is_loopback());
                let socket = SocketAddr::from((address, port.host_port));
                forwards.push(Forward {
                    accepting: accepting.abort_handle(),
                    _for_pods: is_for_pods.then(|| OwnPort::open(Protocol::Tcp, socket)).flatten(),
                });
            }
        }
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(sandbox_id.to_owned(), forwards);
        Ok(())
    }

    /// Idempotent.
    pub(crate) fn close(&self, sandbox_id: &str) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(sandbox_id);
    }
}

impl Drop for Forward {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn listen(port: &HostPort, address: Ipv4Addr) -> Result<TcpListener, String> {
    match port.protocol {
        Protocol::Tcp => {}
        Protocol::Udp | Protocol::Sctp => return Err("needs root; TCP works without".to_owned()),
    }
    let address = SocketAddr::from((address, port.host_port));
    let bound = match port.host_ip.is_some_and(node_netns::has) {
        true => node_netns::listen(address),
        false => TcpListener::bind(address).await,
    };
    bound.map_err(|error| match error.kind() {
        io::ErrorKind::AddrInUse => "is in use on this host".to_owned(),
        io::ErrorKind::PermissionDenied => {
            "needs root, as ports below net.ipv4.ip_unprivileged_port_start do".to_owned()
        }
        _ => error.to_string(),
    })
}

async fn accept(listener: TcpListener, room: Room, pod: Ipv4Addr, port: u16) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        match listener.accept().await {
            Ok((client, _)) => {
                let slot = room.take().await;
                base::task::spawn_in(&mut connections, async move {
                    _ = pass_on(slot, client, pod, port).await;
                });
            }
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

/// An error on either side closes both.
async fn pass_on(slot: Slot, mut client: TcpStream, pod: Ipv4Addr, port: u16) -> io::Result<()> {
    let mut server = match source(&client)? {
        Some(source) => {
            let socket = node_netns::open(move || transparent::tcp_socket(source))?;
            socket.connect((pod, port).into()).await?
        }
        None => node_netns::connect(&pod.to_string(), port).await?,
    };
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    slot.relay(&mut client, &mut server).await
}

/// The address that the pod sees, unless the client is the node itself.
fn source(client: &TcpStream) -> io::Result<Option<Ipv4Addr>> {
    let from = client.peer_addr()?;
    let is_node = network::egress::origin(from, Protocol::Tcp) == client.local_addr()?.ip();
    Ok(transparent::source(from, Protocol::Tcp).filter(|_| !is_node))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn bytes_reach_the_pod_until_the_port_is_closed() {
        let pod = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let container_port = pod.local_addr().expect("bound").port();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = pod.accept().await {
                let mut text = [0; 4];
                stream.read_exact(&mut text).await.expect("ping");
                stream.write_all(&text).await.expect("writable");
            }
        });
        let free = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let host_port = free.local_addr().expect("bound").port();
        let port = |protocol| HostPort {
            protocol,
            host_ip: Some(Ipv4Addr::LOCALHOST),
            host_port,
            container_port,
        };
        let ports =
            |protocol| PodPorts { address: Ipv4Addr::LOCALHOST, ports: vec![port(protocol)] };
        let proxy = PortProxy::default();
        let taken = proxy.open("a", "n", ports(Protocol::Tcp)).await.expect_err("in use");
        assert!(taken.ends_with("is in use on this host"), "{taken}");
        drop(free);
        assert!(proxy.open("a", "n", ports(Protocol::Udp)).await.is_err());
        proxy.open("a", "n", ports(Protocol::Tcp)).await.expect("free");
        let mut client = TcpStream::connect(("127.0.0.1", host_port)).await.expect("open");
        client.write_all(b"ping").await.expect("writable");
        let mut answer = String::new();
        client.read_to_string(&mut answer).await.expect("an answer");
        assert_eq!(answer, "ping");
        proxy.close("a");
        while TcpStream::connect(("127.0.0.1", host_port)).await.is_ok() {
            tokio::task::yield_now().await;
        }
    }
}
