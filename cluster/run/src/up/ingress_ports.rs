//! The node's listeners for Ingresses and Gateways: those of the running data plane if they fit, or new ones.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use network::handover::Sockets;
use nix::sys::socket::{setsockopt, sockopt};
use proxy::edge::{HTTP, HTTPS, NodePort};
use run_data_plane::Legacy;
use run_process::endpoint::Address;
use settings::cluster::Settings;
use settings::k3s_host::K3sServer;
use tokio::net::TcpListener;

use super::copy_ports::CopyPorts;
use super::kept_ports::{self, KeptPorts};

/// The scheme of the ports of `--gateway-port`.
const FURTHER: &str = "tcp";

pub struct IngressPorts {
    /// For statuses.
    pub address: IpAddr,
    pub sockets: Sockets,
    pub numbers: Vec<NodePort>,
    /// For `coracle status`, as this host reaches them.
    pub addresses: Vec<Address>,
    /// Remarks about default ports that were replaced.
    pub notes: Vec<String>,
}

struct Port {
    scheme: &'static str,
    given: Option<NonZeroU16>,
    usual: u16,
    other: u16,
}

type Socket = (Arc<OwnedFd>, SocketAddr);

impl IngressPorts {
    pub async fn bind(
        all: &Settings,
        copy: &CopyPorts,
        runtime_dir: &Path,
        legacy: &mut Legacy,
    ) -> anyhow::Result<Self> {
        let (http, https) = (all.services.ingress_http_port, all.services.ingress_https_port);
        let further = all.services.further_ports()?;
        let further = further.into_iter().map(|port| Port {
            scheme: FURTHER,
            given: Some(port),
            usual: port.get(),
            other: 0,
        });
        let ports = Vec::from_iter(
            [
                Port { scheme: "http", given: http, usual: HTTP, other: 8080 },
                Port { scheme: "https", given: https, usual: HTTPS, other: 8443 },
            ]
            .into_iter()
            .chain(further),
        );
        let is_in_the_way = |port: &Port| {
            port.inherited(legacy).is_some_and(|(_, held)| {
                held.ip() != all.bind_address()
                    || held != port.wanted(all)
                        && ports.iter().any(|one| one.wanted(all).port() == held.port())
            })
        };
        // A socket that was for another purpose, such as a former --gateway-port.
        let is_left_over = |(name, socket): (&String, &Arc<OwnedFd>)| {
            let is_wanted =
                |held: SocketAddr| ports.iter().any(|one| one.wanted(all).port() == held.port());
            name.starts_with("port ")
                && ports.iter().all(|one| NodePort::socket_name(one.usual) != *name)
                && local_address(socket).is_some_and(is_wanted)
        };
        if ports.iter().any(is_in_the_way) || legacy.sockets.iter().any(is_left_over) {
            run_data_plane::end(runtime_dir).await;
            *legacy = Legacy::default();
        }
        let address = all.host.vip.unwrap_or_else(|| all.node_address());
        let mut bound = Self {
            address,
            sockets: Sockets::new(),
            numbers: vec![],
            addresses: vec![],
            notes: vec![],
        };
        let kept = KeptPorts::read(runtime_dir);
        for port in ports {
            let last = kept.substitute(port.usual);
            let inherited = port.inherited(legacy);
            let (socket, at) = if copy.is_beside_original() && !port.is_chosen(all) {
                port.bind_free(all, inherited, last, &mut bound.notes).await?
            } else {
                port.bind(all, inherited, last, runtime_dir, &mut bound.notes).await?
            };
            // In the mode `userspace`, Services listen on the same ports of their own addresses. The option comes
            // after the bind, so that a second cluster's Ingress still finds the port in use.
            setsockopt(&*socket, sockopt::ReusePort, &true)?;
            bound.sockets.insert(NodePort::socket_name(port.usual), socket);
            bound.numbers.push(NodePort { usual: port.usual, bound: at.port() });
            let url = match at.ip().is_unspecified() {
                true => format!("{}://localhost:{}", port.scheme, at.port()),
                false => format!("{}://{at}", port.scheme),
            };
            let is_of_ingress = all.services.ingress && port.scheme != FURTHER;
            bound
                .addresses
                .push(Address::new(if is_of_ingress { "Ingress" } else { "Gateway" }, url));
        }
        kept.update(runtime_dir, &bound.numbers);
        Ok(bound)
    }
}

impl Port {
    fn wanted(&self, all: &Settings) -> SocketAddr {
        SocketAddr::new(all.bind_address(), self.given.map_or(self.usual, NonZeroU16::get))
    }

    fn flag(&self) -> String {
        match self.scheme {
            FURTHER => "--gateway-port".to_owned(),
            scheme => format!("--ingress-{scheme}-port"),
        }
    }

    fn inherited(&self, legacy: &Legacy) -> Option<Socket> {
        let socket = legacy.sockets.get(&NodePort::socket_name(self.usual))?;
        Some((socket.clone(), local_address(socket)?))
    }

    /// True if a flag names the port, as `--gateway-port 80` does too.
    fn is_chosen(&self, all: &Settings) -> bool {
        self.given.is_some()
            || all.services.gateway_port.iter().any(|port| port.get() == self.usual)
    }

    /// Binds a port for a copy, whose original may have the usual port or its substitute.
    async fn bind_free(
        &self,
        all: &Settings,
        inherited: Option<Socket>,
        last: Option<u16>,
        notes: &mut Vec<String>,
    ) -> anyhow::Result<Socket> {
        let address = all.bind_address();
        let is_own = |(_, held): &Socket| {
            held.ip() == address && ![self.usual, self.other].contains(&held.port())
        };
        let (socket, bound) = match inherited.filter(is_own) {
            Some(socket) => socket,
            None => {
                let last = last.filter(|port| *port != self.other);
                listen_at_any(all, &[last])
                    .await
                    .with_context(|| format!("cannot listen on {address}"))?
            }
        };
        notes.push(format!(
            "this copy leaves port {} to its original: {} have port {} ({})",
            self.usual,
            users(all),
            bound.port(),
            self.flag()
        ));
        Ok((socket, bound))
    }

    async fn bind(
        &self,
        all: &Settings,
        mut inherited: Option<Socket>,
        last: Option<u16>,
        runtime_dir: &Path,
        notes: &mut Vec<String>,
    ) -> anyhow::Result<Socket> {
        let (wanted, flag) = (self.wanted(all), self.flag());
        if let Some(socket) = inherited.take_if(|(_, held)| *held == wanted) {
            return Ok(socket);
        }
        let (address, port) = (wanted.ip(), wanted.port());
        let failure = |error: std::io::Error| {
            let hint = match error.kind() {
                ErrorKind::AddrInUse => holders(port, runtime_dir),
                ErrorKind::PermissionDenied => "; it needs root".to_owned(),
                _ => String::new(),
            };
            anyhow::Error::new(error)
                .context(format!("cannot listen on port {port} (choose with {flag}{hint})"))
        };
        // k3s starts beside a host's web server. Its users then give Traefik the usual substitutes.
        let is_k3s = all.record.values.part::<K3sServer>()?.is_used();
        let error = match listen(address, port).await {
            // Clients of servers count on the same port at each.
            Err(error) if self.given.is_none() && (is_k3s || !all.host.is_server) => error,
            bound => return bound.map_err(failure),
        };
        let other = (!is_k3s).then_some(self.other);
        let socket = match inherited.filter(|(_, held)| held.ip() == address) {
            Some(socket) => socket,
            None => listen_at_any(all, &[last, other]).await.map_err(failure)?,
        };
        let is_denied = error.kind() == ErrorKind::PermissionDenied;
        let cause = if is_denied { "needs root" } else { "is in use" };
        let users = users(all);
        notes.push(format!("port {port} {cause}: {users} have port {} ({flag})", socket.1.port()));
        Ok(socket)
    }
}

fn users(all: &Settings) -> &'static str {
    if all.services.ingress { "Ingresses" } else { "Gateways" }
}

pub(super) fn local_address(socket: &OwnedFd) -> Option<SocketAddr> {
    std::net::TcpListener::from(socket.try_clone().ok()?).local_addr().ok()
}

/// Listens at the first of the `preferred` ports that is free and that no flag names, or else at any.
async fn listen_at_any(all: &Settings, preferred: &[Option<u16>]) -> std::io::Result<Socket> {
    let services = &all.services;
    let of_ingress = [services.ingress_http_port, services.ingress_https_port];
    let mut named: Vec<u16> = all.per_node.publish.iter().map(|one| one.host_port).collect();
    named.extend(of_ingress.iter().flatten().chain(&services.gateway_port).map(|port| port.get()));
    for candidate in preferred {
        if let Some(port) = *candidate
            && !named.contains(&port)
            && let Ok(socket) = listen(all.bind_address(), port).await
        {
            return Ok(socket);
        }
    }
    listen(all.bind_address(), 0).await
}

/// A hint at the running cluster that has the port, or at the stopped nodes that may have it.
fn holders(port: u16, runtime_dir: &Path) -> String {
    if let Some(cluster) = kept_ports::holder(port, runtime_dir) {
        return format!("; {cluster} has it");
    }
    let hint = |data_dir: std::path::PathBuf| {
        let data_dir =
            local::quote(&local::output::printable(&data_dir.to_string_lossy())).to_string();
        format!(
            "; a stopped node's data plane may have it, which `coracle clean --data-dir {data_dir}` ends with its pods"
        )
    };
    run_data_plane::of_stopped_nodes().into_iter().map(hint).collect()
}

pub(super) async fn listen(address: IpAddr, port: u16) -> std::io::Result<Socket> {
    let listener = TcpListener::bind((address, port)).await?;
    // With the default queue of 128, a burst of connections makes other visitors wait a second for their retry.
    nix::sys::socket::listen(&listener, nix::sys::socket::Backlog::MAXALLOWABLE)?;
    let address = listener.local_addr()?;
    Ok((Arc::new(listener.into_std()?.into()), address))
}
