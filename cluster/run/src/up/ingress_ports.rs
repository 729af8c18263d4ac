//! The two listeners of Ingresses: those of the running data plane if they fit, or new ones.

use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use network::handover::Sockets;
use settings::cluster::Settings;
use tokio::net::TcpListener;

use crate::data_plane::{self, INGRESS_HTTP, INGRESS_HTTPS, Legacy};

pub struct IngressPorts {
    /// For the status of Ingresses.
    pub address: IpAddr,
    pub sockets: Sockets,
    pub numbers: Vec<u16>,
    /// As this host reaches them.
    pub urls: Vec<String>,
    /// Remarks about default ports that were replaced.
    pub notes: Vec<String>,
}

struct Port {
    scheme: &'static str,
    name: &'static str,
    given: Option<NonZeroU16>,
    usual: u16,
    other: u16,
}

type Socket = (Arc<OwnedFd>, SocketAddr);

impl IngressPorts {
    pub async fn bind(
        all: &Settings,
        runtime_dir: &Path,
        legacy: &mut Legacy,
    ) -> anyhow::Result<Self> {
        let (http, https) = (all.services.ingress_http_port, all.services.ingress_https_port);
        let ports = [
            Port { scheme: "http", name: INGRESS_HTTP, given: http, usual: 80, other: 8080 },
            Port { scheme: "https", name: INGRESS_HTTPS, given: https, usual: 443, other: 8443 },
        ];
        let is_in_the_way = |port: &Port| {
            port.inherited(legacy).is_some_and(|(_, held)| {
                held != port.wanted(all)
                    && ports.iter().any(|one| one.wanted(all).port() == held.port())
            })
        };
        if ports.iter().any(is_in_the_way) {
            data_plane::end(runtime_dir).await;
            *legacy = Legacy::default();
        }
        let address = all.host.vip.unwrap_or_else(|| all.node_address());
        let mut bound =
            Self { address, sockets: Sockets::new(), numbers: vec![], urls: vec![], notes: vec![] };
        for port in ports {
            let (socket, at) = port.bind(all, port.inherited(legacy), &mut bound.notes).await?;
            bound.sockets.insert(port.name.to_owned(), socket);
            bound.numbers.push(at.port());
            bound.urls.push(match at.ip().is_unspecified() {
                true => format!("{}://localhost:{}", port.scheme, at.port()),
                false => format!("{}://{at}", port.scheme),
            });
        }
        Ok(bound)
    }
}

impl Port {
    fn wanted(&self, all: &Settings) -> SocketAddr {
        SocketAddr::new(all.bind_address, self.given.map_or(self.usual, NonZeroU16::get))
    }

    fn inherited(&self, legacy: &Legacy) -> Option<Socket> {
        let socket = legacy.sockets.get(self.name)?;
        let address = std::net::TcpListener::from(socket.try_clone().ok()?).local_addr().ok()?;
        Some((socket.clone(), address))
    }

    async fn bind(
        &self,
        all: &Settings,
        mut inherited: Option<Socket>,
        notes: &mut Vec<String>,
    ) -> anyhow::Result<Socket> {
        let (wanted, flag) = (self.wanted(all), format!("--ingress-{}-port", self.scheme));
        if let Some(socket) = inherited.take_if(|(_, held)| *held == wanted) {
            return Ok(socket);
        }
        let (address, port) = (wanted.ip(), wanted.port());
        let failure = || format!("cannot listen on port {port} (choose with {flag}{})", holders());
        let error = match listen(address, port).await {
            // Clients of servers count on the same port at each.
            Err(error) if self.given.is_none() && !all.host.is_server => error,
            bound => return bound.with_context(failure),
        };
        let is_published = all.per_node.publish.iter().any(|one| one.host_port == self.other);
        let socket = match inherited.filter(|(_, held)| held.ip() == address) {
            Some(socket) => socket,
            None => match listen(address, if is_published { 0 } else { self.other }).await {
                Ok(socket) => socket,
                Err(_) => listen(address, 0).await.with_context(failure)?,
            },
        };
        let is_denied = error.kind() == std::io::ErrorKind::PermissionDenied;
        let cause = if is_denied { "needs root" } else { "is in use" };
        notes
            .push(format!("port {port} {cause}: Ingresses have port {} ({flag})", socket.1.port()));
        Ok(socket)
    }
}

/// A hint at the stopped nodes that may have the port.
fn holders() -> String {
    let hint = |data_dir: std::path::PathBuf| {
        let data_dir =
            local::quote(&local::output::printable(&data_dir.to_string_lossy())).to_string();
        format!(
            "; a stopped node's data plane may have it, which `coracle clean --data-dir {data_dir}` ends with its pods"
        )
    };
    data_plane::of_stopped_nodes().into_iter().map(hint).collect()
}

async fn listen(address: IpAddr, port: u16) -> std::io::Result<Socket> {
    let listener = TcpListener::bind((address, port)).await?;
    let address = listener.local_addr()?;
    Ok((Arc::new(listener.into_std()?.into()), address))
}
