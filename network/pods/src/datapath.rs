//! The host's side of a plan: tunnel, routes, masquerading and `subnet.env`.

use std::net::SocketAddrV4;

use base::file::{self, Survives};
use base::order::CollectOrdered;
use network::firewall::{self, Admission, Peers, Traffic};
use network::nat::{self, Masquerade};
use network::overlay::{NextHop, Routes, SubnetEnv, Tunnel, Underlay, remove_tunnels, wireguard};
use network::{Names, NatTable, PodSettings, Protocol, forwarding, ipam, ipv6};

use crate::net_conf::Backend;
use crate::plan::{Plan, View};
use crate::relay::{Endpoint, Relay};
use crate::{Config, Error, Role, bgp};

/// Owner of the daemon's tunnel and table.
const DAEMON: &str = "flanneld";

pub struct Datapath<'a> {
    config: &'a Config,
    relay: Option<Relay>,
    wireguard: wireguard::Peers,
    written: Option<SubnetEnv>,
    /// The daemon's, which repairs itself while it is kept.
    nat: Option<NatTable>,
    admitted: Option<(Traffic, Admission)>,
}

impl<'a> Datapath<'a> {
    pub fn new(config: &'a Config) -> Self {
        Self {
            config,
            relay: None,
            wireguard: Default::default(),
            written: None,
            nat: None,
            admitted: None,
        }
    }

    pub async fn apply(
        &mut self,
        view: &View,
        underlay: &Underlay,
        Plan { hops, is_partial }: Plan,
    ) -> Result<(), Error> {
        let View { ref conf, subnet, ipv6, .. } = *view;
        let (owner, source, masquerades) = match &self.config.role {
            Role::Kubelet { bridge, .. } => (bridge.as_str(), Some(ipam::gateway(subnet)), true),
            Role::Daemon { masquerades } => (DAEMON, None, *masquerades),
        };
        let is_daemon = source.is_none();
        let backend =
            (is_daemon || view.remote_peers(underlay).next().is_some()).then_some(conf.backend);
        let mtu = conf.mtu.unwrap_or(underlay.mtu).saturating_sub(conf.backend.overhead());
        let routed = matches!(conf.backend, Backend::Calico { .. });
        if let Role::Kubelet { directory, .. } = &self.config.role {
            let direct = matches!(conf.backend, Backend::Bgp { .. } | Backend::Calico { .. })
                || hops.values().any(|hop| matches!(hop, NextHop::Direct(_)));
            PodSettings::update(directory, |pods| {
                pods.mtu = backend.map(|_| mtu);
                pods.direct = direct;
            })?;
            forwarding::refresh();
        }
        let tunnel = Tunnel { owner, takes_over: is_daemon, subnet, mtu };
        let tunnel = self.tunnel(backend, tunnel, underlay).await?;
        remove_tunnels(owner, tunnel)?;
        if let Some(relay) = &self.relay {
            relay.set_peers(&hops, view.ranges().collect());
        }
        if let Some(Backend::Wireguard(settings)) = backend {
            self.wireguard.apply(settings, &hops, rand::random())?;
        }
        let applied =
            Routes { owner, is_partial, hops: &hops, underlay: underlay.index, tunnel, source }
                .apply();
        self.admit(view, underlay, backend).await?;
        if backend.is_some() {
            self.announce(SubnetEnv {
                network: conf.network,
                subnet,
                ipv6,
                routed,
                mtu,
                masquerades,
            })?;
        }
        Ok(applied?)
    }

    /// Opens the host's firewalls for the pods of other hosts, and for the way on which they come.
    async fn admit(
        &mut self,
        view: &View,
        underlay: &Underlay,
        backend: Option<Backend>,
    ) -> Result<(), Error> {
        let ranges = view.networks().filter(|_| backend.is_some()).collect();
        let peers = backend.and_then(|backend| peers(view, underlay, backend));
        let (names, traffic) = match &self.config.role {
            Role::Kubelet { bridge, .. } => {
                (Names::owner_of(bridge), Traffic::Hosts { ranges, peers })
            }
            Role::Daemon { .. } => (Some(Names::of(DAEMON)), Traffic::Network { ranges, peers }),
        };
        let is_admitted = self.admitted.as_ref().is_some_and(|(known, _)| *known == traffic);
        let Some(names) = names.filter(|_| !is_admitted) else { return Ok(()) };
        let former = self.admitted.take();
        let replace = move || {
            drop(former);
            Admission::start(&names, &traffic).map(|admission| (traffic, admission))
        };
        self.admitted = Some(base::task::spawn_blocking(replace).await??);
        Ok(())
    }

    /// The index of the back end's interface, if it has one.
    async fn tunnel(
        &mut self,
        backend: Option<Backend>,
        tunnel: Tunnel<'_>,
        underlay: &Underlay,
    ) -> Result<Option<u32>, Error> {
        let Some(Backend::Udp { port }) = backend else {
            self.stop_relay().await;
            return Ok(match backend {
                Some(Backend::Vxlan { vxlan, .. }) => Some(tunnel.vxlan(vxlan, underlay)?),
                Some(Backend::Wireguard(_)) => Some(tunnel.wireguard()?),
                _ => None,
            });
        };
        let address = SocketAddrV4::new(underlay.address, port);
        let endpoint = Endpoint { address, subnet: tunnel.subnet, mtu: tunnel.mtu };
        if !self.relay.as_ref().is_some_and(|relay| relay.serves(endpoint)) {
            self.stop_relay().await;
            // A VXLAN interface may hold the same port.
            remove_tunnels(tunnel.owner, None)?;
            let started = Relay::start(tunnel.tun()?, endpoint).await;
            self.relay = Some(started.map_err(|error| Error::Relay(address, error))?);
        }
        Ok(self.relay.as_ref().map(|relay| relay.index))
    }

    /// Lets pods in. Blocks for some milliseconds, but only when the configuration has changed.
    fn announce(&mut self, env: SubnetEnv) -> Result<(), Error> {
        if self.written == Some(env) && self.config.subnet_file.exists() {
            return Ok(());
        }
        nat::enable_forwarding()?;
        if env.ipv6.is_some() {
            ipv6::enable_forwarding()?;
        }
        self.nat = None;
        match self.config.role {
            Role::Daemon { masquerades: true } => {
                let nat = NatTable::new(Names::of(DAEMON), env.subnet, env.network);
                let nat = self.nat.insert(nat.with_ipv6(env.ipv6).without_admission());
                if nat.install()? != Masquerade::Installed {
                    tracing::warn!(
                        "--ip-masq needs a kernel with nf_tables: pods do not reach the internet"
                    );
                }
            }
            Role::Daemon { masquerades: false } => nat::remove_table(&Names::of(DAEMON))?,
            Role::Kubelet { .. } => {}
        }
        let path = &self.config.subnet_file;
        std::fs::create_dir_all(file::parent(path))
            .and_then(|()| {
                file::replace(path, env.to_string().as_bytes(), file::PUBLIC, Survives::PowerLoss)
            })
            .map_err(|error| Error::File(path.clone(), error))?;
        self.written = Some(env);
        tracing::info!("pod network: {} of {} is up, MTU {}", env.subnet, env.network, env.mtu);
        Ok(())
    }

    async fn stop_relay(&mut self) {
        if let Some(relay) = self.relay.take() {
            relay.stop().await;
        }
    }

    pub async fn stop(mut self) {
        self.stop_relay().await;
        if matches!(self.config.role, Role::Kubelet { .. })
            && self.written.is_some()
            && let Err(error) = file::remove(&self.config.subnet_file, Survives::ProcessCrash)
        {
            tracing::warn!(%error, "{} stays", self.config.subnet_file.display());
        }
        // A node's rules go with its bridge. Nothing else would remove the daemon's.
        if matches!(self.config.role, Role::Daemon { .. })
            && self.admitted.take().is_some()
            && let Err(error) = firewall::withdraw(&Names::of(DAEMON))
        {
            tracing::warn!(%error, "rules of the pod network stay in the host's firewall");
        }
    }
}

/// The hosts that send to a port of this one, if the back end has a port.
fn peers(view: &View, underlay: &Underlay, backend: Backend) -> Option<Peers> {
    let (protocol, port) = match backend {
        Backend::HostGateway => return None,
        Backend::Vxlan { vxlan, .. } => (Protocol::Udp, vxlan.port),
        Backend::Udp { port } => (Protocol::Udp, port),
        Backend::Wireguard(settings) => (Protocol::Udp, settings.port),
        Backend::Bgp { .. } | Backend::Calico { .. } => (Protocol::Tcp, bgp::PORT),
    };
    let nodes = view.remote_peers(underlay).map(|peer| peer.lease.public_ip);
    let routers = view.conf.peering.routers.iter().map(|router| router.address);
    let addresses = nodes.chain(routers).collect_set();
    Some(Peers { addresses: addresses.into_iter().map(Into::into).collect(), protocol, port })
}
