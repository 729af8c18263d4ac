//! The metrics and health ports of the parts: their addresses, and who may read those without credentials.
//!
//! Monitoring asks at the node's address, so the ports cannot be on loopback. They tell clients apart by
//! their address instead: a pod of this node arrives with its own, and nobody else can complete a handshake
//! with that.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::http::StatusCode;
use futures::future::join_all;
use http_server::budget::Purpose;
use http_server::{Client, Limits, Security};
use ipnet::IpNet;
use network::egress::OwnPort;
use network::reach::{PodAccess, open_to_pods};
use run_process::host::watch::HostWatch;
use settings::node::metrics::MetricsOptions;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::traces::PodNetwork;

/// Probes and scrapers are few, and none is worth waiting for.
pub const LIMITS: Limits = Limits {
    connections: 64,
    purpose: Purpose::Node,
    drain_timeout: Duration::ZERO,
    ..Limits::DEFAULT
};
const REFUSAL: &str = "this port answers its own host and the pods on it; to admit others, start \
                       coracle with --metrics-allow-from CIDR\n";

#[derive(Clone)]
pub struct Exposure {
    address: IpAddr,
    host: HostWatch,
    admitted: Arc<[IpNet]>,
    /// True in a closed cluster whose pods are admitted, and need a way to loopback.
    opens_to_pods: bool,
}

/// The listeners of one port.
pub struct Bound {
    pub port: u16,
    pub listeners: Vec<TcpListener>,
    _relayed: Option<OwnPort>,
}

impl Exposure {
    /// `address` is that of the process's other listeners.
    pub fn new(
        options: &MetricsOptions,
        address: IpAddr,
        host: &HostWatch,
        runtime_dir: &std::path::Path,
    ) -> Self {
        let mut admitted = options.metrics_allow_from.clone();
        let is_closed = options.is_hardened && admitted.is_empty();
        if let Ok(Some(network)) = PodNetwork::read(runtime_dir)
            && !options.is_hardened
        {
            admitted.push(network.pod_cidr.into());
            admitted.extend(network.ipv6.map(|ranges| IpNet::from(ranges.node)));
        }
        let address = if is_closed { Ipv4Addr::LOCALHOST.into() } else { address };
        let opens_to_pods = !is_closed && network::reach::is_closed();
        Self { address, host: host.clone(), admitted: admitted.into(), opens_to_pods }
    }

    /// For a port whose address the user has chosen, and which answers all who reach it.
    pub fn open_at(&self, address: IpAddr) -> Self {
        let all = [IpNet::V4(Default::default()), IpNet::V6(Default::default())];
        let admitted = Vec::from(all).into();
        Self { address, host: self.host.clone(), admitted, opens_to_pods: false }
    }

    /// As [`Self::open_at`], for an address from an object, which must not widen the cluster's one address.
    pub fn open_within_limit(&self, address: IpAddr) -> Self {
        match network::reach::address().filter(|_| !address.is_loopback()) {
            Some(only) => Self { opens_to_pods: only.is_loopback(), ..self.open_at(only) },
            None => self.open_at(address),
        }
    }

    pub fn admits(&self, client: IpAddr) -> bool {
        let client = client.to_canonical();
        client.is_loopback()
            || client == self.host.borrow().address
            || self.admitted.iter().any(|range| range.contains(&client))
    }

    /// Takes a free port if `port` is in use, as by another cluster of this host. `None` after a warning.
    pub async fn bind(&self, port: u16) -> Option<Bound> {
        let bound = self.try_bind(port).await;
        let address = SocketAddr::new(self.address, port);
        bound.inspect_err(|error| tracing::warn!(%error, "nothing is served at {address}")).ok()
    }

    async fn try_bind(&self, wanted: u16) -> io::Result<Bound> {
        let listener = match TcpListener::bind((self.address, wanted)).await {
            Err(error) if error.kind() == ErrorKind::AddrInUse => {
                TcpListener::bind((self.address, 0)).await?
            }
            bound => bound?,
        };
        let (port, mut listeners) = (listener.local_addr()?.port(), vec![listener]);
        if port != wanted {
            tracing::info!("port {wanted} is in use, so its pages are served on port {port}");
        }
        if !self.address.is_unspecified() && !self.address.is_loopback() {
            // For `localhost` and port forwarding, unless another cluster has it.
            listeners.extend(TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.ok());
        }
        let for_pods = if self.opens_to_pods {
            open_to_pods(SocketAddr::new(self.address, port))?
        } else {
            PodAccess::default()
        };
        listeners.extend(for_pods.listeners);
        Ok(Bound { port, listeners, _relayed: for_pods.relayed })
    }

    /// Serves `pages` over plain HTTP to the clients that are admitted, until `stop`.
    pub async fn serve(&self, mut bound: Option<Bound>, pages: Router, stop: &CancellationToken) {
        let refusal: Router = Router::new().fallback(|| async { (StatusCode::FORBIDDEN, REFUSAL) });
        let mut servers = Vec::new();
        for listener in bound.iter_mut().flat_map(|bound| bound.listeners.drain(..)) {
            let (exposure, pages, refusal) = (self.clone(), pages.clone(), refusal.clone());
            let service = move |client: &Client| {
                let is_admitted = client.address.is_some_and(|from| exposure.admits(from.ip()));
                if is_admitted { pages.clone() } else { refusal.clone() }
            };
            let server =
                http_server::serve(listener, Security::Plain, LIMITS, service, stop.clone());
            servers.push(futures::FutureExt::boxed(server));
        }
        join_all(servers).await;
        stop.cancelled().await;
    }
}

#[cfg(test)]
mod tests {
    use kubelet_lite::node::host::HostState;
    use tokio::sync::watch;

    use super::*;

    fn exposure(flag: &[&str], is_hardened: bool) -> Exposure {
        let directory = tempfile::tempdir().expect("a directory");
        let metrics_allow_from = flag.iter().map(|range| range.parse().expect("a range")).collect();
        let options = MetricsOptions { metrics_allow_from, is_hardened };
        let host = watch::channel(HostState { address: [192, 0, 2, 1].into(), time_jumps: 0 }).1;
        Exposure::new(&options, Ipv4Addr::UNSPECIFIED.into(), &host, directory.path())
    }

    #[test]
    fn other_hosts_are_admitted_by_the_flag_only() {
        for (flag, client, expected) in [
            (&[][..], "127.0.0.1", true),
            (&[], "::ffff:192.0.2.1", true),
            (&[], "192.0.2.2", false),
            (&["192.0.2.0/28"], "192.0.2.2", true),
            (&["192.0.2.0/28"], "192.0.2.16", false),
        ] {
            let client = client.parse().expect("an address");
            assert_eq!(exposure(flag, false).admits(client), expected, "{flag:?} {client}");
        }
        assert!(exposure(&[], true).address.is_loopback());
        assert!(exposure(&["192.0.2.0/28"], true).address.is_unspecified());
    }

    #[tokio::test]
    async fn a_port_in_use_gives_another() {
        let exposure = exposure(&[], true);
        let first = exposure.bind(0).await.expect("a port");
        assert_ne!(exposure.bind(first.port).await.expect("another").port, first.port);
    }
}
