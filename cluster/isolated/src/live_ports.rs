//! The ports of `--publish`, which change while the cluster runs.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::Path;

use local::nodes::Roster;
use network::Protocol;
use network::isolation::address;
use proxy::edge::NodePort;
use proxy::{OpenPort, Published};
use run_process::endpoint::PortOrder;
use settings::Record;
use settings::cluster::Settings;
use settings::cluster::node_flags::{NodeFlags, PublishedPort, set_published};
use tokio::sync::{mpsc, watch};

use super::ingress::{STANDBY_PORTS, has_standby};

/// The published ports of a cluster, and their relays.
///
/// A port is *wanted* once the settings have it, and *open* while its node has a destination. Isolated nodes always have
/// one, and other nodes are attached while they run. A change is carried out whole or not at all.
pub struct LivePorts {
    bind_address: IpAddr,
    record: Record,
    wanted: Vec<PublishedPort>,
    open: Vec<(PublishedPort, OpenPort)>,
    nodes: Nodes,
    /// The first node's Ingress, as far as it is not at its usual ports.
    ingress: Vec<NodePort>,
    /// For `coracle status`.
    pub listing: watch::Sender<Vec<String>>,
    pub(crate) targets_of_first: watch::Sender<Vec<(Protocol, u16)>>,
}

enum Nodes {
    Isolated,
    OfMachine {
        attached: BTreeMap<u32, Destination>,
        /// Node ports that the proxy opens on the machine. One that is published under its own number needs no relay.
        of_services: Option<RangeInclusive<u16>>,
    },
}

/// The way to a node's ports.
#[derive(Clone)]
pub struct Destination {
    pub address: Ipv4Addr,
    /// The network namespace from which the address is reached, for a further node.
    pub namespace: Option<String>,
}

impl LivePorts {
    /// For isolated nodes. Fails unless all ports can be had.
    pub async fn open(options: &Settings) -> anyhow::Result<Self> {
        Self::new(options, Nodes::Isolated).await
    }

    /// As [`Self::open`], for nodes that are attached later.
    pub(crate) async fn without_nodes(
        options: &Settings,
        of_services: Option<RangeInclusive<u16>>,
    ) -> anyhow::Result<Self> {
        Self::new(options, Nodes::OfMachine { attached: BTreeMap::new(), of_services }).await
    }

    async fn new(options: &Settings, nodes: Nodes) -> anyhow::Result<Self> {
        let mut ports = Self {
            bind_address: options.bind_address(),
            record: options.record.clone(),
            wanted: Vec::new(),
            open: Vec::new(),
            nodes,
            ingress: Vec::new(),
            listing: watch::Sender::default(),
            targets_of_first: watch::Sender::default(),
        };
        ports.reconcile(&options.per_node.publish).await?;
        Ok(ports)
    }

    pub(crate) async fn attach(
        &mut self,
        number: u32,
        destination: Destination,
    ) -> anyhow::Result<()> {
        if let Nodes::OfMachine { attached, .. } = &mut self.nodes {
            attached.insert(number, destination);
        }
        let outcome = self.reconcile(&self.wanted.clone()).await;
        if outcome.is_err() {
            self.detach(number).await;
        }
        outcome
    }

    pub(crate) async fn detach(&mut self, number: u32) {
        if let Nodes::OfMachine { attached, .. } = &mut self.nodes {
            attached.remove(&number);
        }
        self.close(|port| port.node == number).await;
    }

    pub(crate) fn notes(&self) -> Vec<String> {
        let is_ignored = |port: &&PublishedPort| {
            self.is_of_service(port) && port.address.is_some_and(|own| own != self.bind_address)
        };
        let note = |port: &PublishedPort| {
            format!(
                "node port {} is open at {}, whichever address --publish names; give --bind-address, or publish it \
                 under another number",
                port.node_port, self.bind_address
            )
        };
        self.wanted.iter().filter(is_ignored).map(note).collect()
    }

    /// Lets the Ingress serve the ports that lead to a node's 80 or 443, while no pod has those. `ports` are the ones
    /// that the machine has given it.
    pub async fn lead_to_ingress(
        &mut self,
        options: &Settings,
        ports: &[NodePort],
    ) -> anyhow::Result<()> {
        let ports = if has_standby(options) { &STANDBY_PORTS } else { ports };
        self.ingress = ports.iter().filter(|port| port.bound != port.usual).copied().collect();
        let all = &options.per_node.publish;
        let others = all.iter().filter(|port| self.ingress_for(port).is_none());
        self.reconcile(&Vec::from_iter(others.copied())).await?;
        self.reconcile(all).await
    }

    fn ingress_for(&self, port: &PublishedPort) -> Option<SocketAddr> {
        let found = self.ingress.iter().find(|ingress| ingress.usual == port.node_port)?;
        Some((address(1), found.bound).into())
    }

    /// Carries out one request at a time.
    pub async fn serve(
        &mut self,
        orders: &mut mpsc::Receiver<PortOrder>,
        data_dir: &Path,
    ) -> Infallible {
        while let Some(order) = orders.recv().await {
            self.carry_out(order, data_dir).await;
        }
        std::future::pending().await
    }

    pub(crate) async fn carry_out(&mut self, order: PortOrder, data_dir: &Path) {
        let former = self.wanted.clone();
        let mut outcome = self.change(&order.ports, data_dir).await;
        if outcome.is_err()
            && let Err(again) = self.reconcile(&former).await
        {
            outcome = outcome.map_err(|error| anyhow::anyhow!("{error:#}\n{again:#}"));
        }
        order.answer(outcome);
    }

    async fn change(&mut self, ports: &[String], data_dir: &Path) -> anyhow::Result<()> {
        let mut record = self.record.clone();
        set_published(&mut record.values, ports)?;
        record.check()?;
        let flags: NodeFlags = record.values.part()?;
        let roster = Roster::read(data_dir)?;
        for port in &flags.publish {
            if !self.wanted.contains(port) {
                port.check_node(&roster)?;
            }
        }
        self.reconcile(&flags.publish).await?;
        record.write(data_dir)
    }

    /// Leaves the ports that stay alone, with their connections.
    async fn reconcile(&mut self, wanted: &[PublishedPort]) -> anyhow::Result<()> {
        let relayed: Vec<&PublishedPort> =
            wanted.iter().filter(|port| !self.is_of_service(port)).collect();
        // The sockets of new ports whose node is not attached, which show that all can be had at once.
        let mut probes = Vec::new();
        // New numbers come first, so that one which is taken interrupts no client.
        let (new, moved): (Vec<&PublishedPort>, Vec<&PublishedPort>) = relayed
            .iter()
            .filter(|port| self.open.iter().all(|(open, _)| open != **port))
            .partition(|port| self.open.iter().all(|(open, _)| open.host_port != port.host_port));
        for port in new {
            probes.extend(self.add(port)?);
        }
        self.close(|port| !wanted.contains(port)).await;
        for port in moved {
            probes.extend(self.add(port)?);
        }
        let of_first = relayed.iter().filter(|port| port.node == 1);
        self.targets_of_first
            .send_replace(of_first.map(|port| (port.protocol, port.node_port)).collect());
        self.listing.send_replace(wanted.iter().map(PublishedPort::description).collect());
        self.wanted = wanted.to_vec();
        Ok(())
    }

    async fn close(&mut self, is_meant: impl Fn(&PublishedPort) -> bool) {
        let meant: Vec<_> = self.open.extract_if(.., |(port, _)| is_meant(port)).collect();
        for (port, open) in meant {
            open.close().await;
            if port.node == 1 {
                network::shortcut::end(port.node_port);
            }
            if let Some(ingress) = self.ingress_for(&port) {
                network::shortcut::end(ingress.port());
            }
        }
    }

    fn is_of_service(&self, port: &PublishedPort) -> bool {
        let Nodes::OfMachine { of_services: Some(range), .. } = &self.nodes else { return false };
        port.host_port == port.node_port && range.contains(&port.node_port)
    }

    /// Opens the port if its node has a destination. Otherwise it returns a new port's socket, which serves nobody.
    fn add(&mut self, port: &PublishedPort) -> anyhow::Result<Option<Published>> {
        let destination = match &self.nodes {
            Nodes::Isolated => Some(Destination { address: address(port.node), namespace: None }),
            Nodes::OfMachine { attached, .. } => attached.get(&port.node).cloned(),
        };
        let Some(Destination { address, namespace }) = destination else {
            return (!self.wanted.contains(port)).then(|| self.bind(port)).transpose();
        };
        let socket = self.bind(port)?.via(namespace.as_deref()).or_else(self.ingress_for(port));
        self.open.push((*port, OpenPort::start(socket, (address, port.node_port).into())));
        Ok(None)
    }

    fn bind(&self, port: &PublishedPort) -> anyhow::Result<Published> {
        let address = SocketAddr::new(port.address.unwrap_or(self.bind_address), port.host_port);
        Published::bind(address, port.protocol).map_err(|error| {
            let advice = match error.kind() {
                ErrorKind::PermissionDenied => format!(
                    "choose a port of 1024 or above in rootless mode, or allow it with \
                     `sudo sysctl net.ipv4.ip_unprivileged_port_start={}`",
                    port.host_port
                ),
                ErrorKind::QuotaExceeded => {
                    "publish fewer ports, or raise `ulimit -Hn` and restart the cluster".to_owned()
                }
                _ => "choose a free port".to_owned(),
            };
            anyhow::Error::new(error)
                .context(format!("cannot listen on {address} for --publish; {advice}"))
        })
    }
}
