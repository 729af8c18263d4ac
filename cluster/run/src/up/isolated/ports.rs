//! The fixed ports that an isolated cluster has on the machine, and their relays to the nodes.

use std::net::{IpAddr, SocketAddr};
use std::os::fd::OwnedFd;
use std::path::Path;

use anyhow::Context;
use network::isolation::address;
use network::uplink::Redirect;
use proxy::Published;
use proxy::edge::{HTTP, HTTPS, NodePort};
use run_data_plane::Legacy;
use run_isolated::STORE_PORT;
use run_process::endpoint::Address;
use run_process::inside::API_PORT;
use run_process::supervisor::Stage;
use settings::cluster::Settings;
use settings::key;
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::up::copy_ports::CopyPorts;
use crate::up::ingress_ports::IngressPorts;
use crate::up::listeners::{Listeners, Urls};

pub struct Ports {
    pub urls: Urls,
    pub notes: Vec<String>,
    /// For `coracle status`.
    pub addresses: Vec<Address>,
    /// Flags that give the first node's Ingress the same ports.
    pub ingress_flags: Vec<String>,
    pub of_ingress: Vec<NodePort>,
    /// The usual ports of the Ingress at its node's address, where the machine has given it other ones.
    pub redirects: Vec<Redirect>,
    /// Each with its port at any control plane.
    of_control_planes: Vec<(Published, u16)>,
    of_nodes: Vec<(Published, SocketAddr)>,
}

impl Ports {
    /// Takes all, so that a port in use changes nothing.
    pub async fn bind(
        options: &Settings,
        copy: &CopyPorts,
        runtime_dir: &Path,
    ) -> anyhow::Result<Self> {
        let mut of_nodes = Vec::new();
        let mut redirects = Vec::new();
        // No other store reaches the members.
        let unshared = Settings { peer_port: Some(0), ..options.clone() };
        let Listeners { apiserver, urls, etcd, mut notes, .. } =
            Listeners::bind(&unshared, copy).await?;
        let listeners = apiserver.map(|api| (api, API_PORT)).into_iter();
        let listeners = listeners.chain(etcd.map(|etcd| (etcd.client, STORE_PORT)));
        let relayed = |(listener, port): (TcpListener, u16)| {
            anyhow::Ok((Published::of_listener(listener.into_std()?.into()), port))
        };
        let of_control_planes = listeners.map(relayed).collect::<Result<_, _>>()?;
        let (mut addresses, mut ingress_flags, mut of_ingress) =
            (Vec::new(), Vec::new(), Vec::new());
        if options.services.has_edge() {
            let ingress =
                IngressPorts::bind(options, copy, runtime_dir, &mut Legacy::default()).await?;
            of_ingress = ingress.numbers;
            for &NodePort { usual, bound } in &of_ingress {
                let socket = ingress.sockets.get(&NodePort::socket_name(usual));
                let socket: OwnedFd = socket.context("the Ingress has no port")?.try_clone()?;
                ingress_flags.push(match usual {
                    HTTP => key!("ingress-http-port").flag(bound),
                    HTTPS => key!("ingress-https-port").flag(bound),
                    _ => key!("gateway-port").flag(bound),
                });
                of_nodes.push((Published::of_listener(socket), (address(1), bound).into()));
                let is_of_pod = options
                    .per_node
                    .publish
                    .iter()
                    .any(|port| port.node == 1 && port.node_port == usual);
                if bound != usual && !is_of_pod {
                    redirects.push(Redirect { port: usual, target: (address(1), bound).into() });
                }
            }
            addresses.extend(ingress.addresses);
            notes.extend(ingress.notes);
        }
        notes.push(options.record.exposure(base::file::parent(runtime_dir)));
        let urls = Urls { peer: None, ..urls };
        Ok(Self {
            urls,
            notes,
            addresses,
            ingress_flags,
            of_ingress,
            redirects,
            of_control_planes,
            of_nodes,
        })
    }

    /// `control_planes` has those that can answer.
    pub fn serve(&mut self, stage: &Stage, control_planes: &watch::Receiver<Vec<IpAddr>>) {
        for (socket, port) in self.of_control_planes.drain(..) {
            let serve = socket.serve_among(control_planes.clone(), port);
            stage.vital("published-port", |stop| stop.run_until_cancelled_owned(serve));
        }
        for (socket, target) in self.of_nodes.drain(..) {
            stage.vital("published-port", |stop| {
                stop.run_until_cancelled_owned(socket.serve(target))
            });
        }
    }
}
