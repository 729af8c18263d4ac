//! The host's side of a plan: tunnel, routes, masquerading and `subnet.env`.

use std::net::SocketAddrV4;

use network::nat::{self, Masquerade};
use network::overlay::{Routes, SubnetEnv, Tunnel, Underlay, remove_tunnels, wireguard};
use network::{Names, NatTable, PodSettings, ipam, ipv6};

use crate::net_conf::Backend;
use crate::plan::{Plan, View};
use crate::relay::{Endpoint, Relay};
use crate::{Config, Error, Role};

/// Owner of the daemon's tunnel and table.
const DAEMON: &str = "flanneld";

pub struct Datapath<'a> {
    config: &'a Config,
    relay: Option<Relay>,
    wireguard: wireguard::Peers,
    written: Option<SubnetEnv>,
}

impl<'a> Datapath<'a> {
    pub fn new(config: &'a Config) -> Self {
        Self { config, relay: None, wireguard: Default::default(), written: None }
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
        let backend = Some(conf.backend)
            .filter(|_| is_daemon || view.remote_peers(underlay).next().is_some());
        let mtu = conf.mtu.unwrap_or(underlay.mtu).saturating_sub(conf.backend.overhead());
        let routed = matches!(conf.backend, Backend::Calico { .. });
        if let Role::Kubelet { directory, .. } = &self.config.role {
            PodSettings::update(directory, |pods| {
                (pods.routed, pods.mtu) = (routed, backend.map(|_| mtu))
            })?;
        }
        let tunnel = Tunnel { owner, takes_over: is_daemon, subnet, mtu };
        let tunnel = self.tunnel(backend, tunnel, underlay).await?;
        remove_tunnels(owner, tunnel).await?;
        if let Some(relay) = &self.relay {
            relay.set_peers(&hops, view.ranges().collect());
        }
        if let Some(Backend::Wireguard(settings)) = backend {
            self.wireguard.apply(settings, &hops, rand::random())?;
        }
        let applied =
            Routes { owner, is_partial, hops: &hops, underlay: underlay.index, tunnel, source }
                .apply();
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
                Some(Backend::Vxlan { vxlan, .. }) => Some(tunnel.vxlan(vxlan, underlay).await?),
                Some(Backend::Wireguard(_)) => Some(tunnel.wireguard().await?),
                _ => None,
            });
        };
        let address = SocketAddrV4::new(underlay.address, port);
        let endpoint = Endpoint { address, subnet: tunnel.subnet, mtu: tunnel.mtu };
        if !self.relay.as_ref().is_some_and(|relay| relay.serves(endpoint)) {
            self.stop_relay().await;
            // A VXLAN interface may hold the same port.
            remove_tunnels(tunnel.owner, None).await?;
            let started = Relay::start(tunnel.tun().await?, endpoint).await;
            self.relay = Some(started.map_err(|error| Error::Relay(address, error))?);
        }
        Ok(self.relay.as_ref().map(|relay| relay.index))
    }

    /// Lets pods in. Blocks for some milliseconds, but only when the configuration has changed.
    fn announce(&mut self, env: SubnetEnv) -> Result<(), Error> {
        if self.written == Some(env) {
            return Ok(());
        }
        nat::enable_forwarding()?;
        if env.ipv6.is_some() {
            ipv6::enable_forwarding()?;
        }
        match self.config.role {
            Role::Daemon { masquerades: true } => {
                if NatTable::new(Names::of(DAEMON), env.subnet, env.network)
                    .with_ipv6(env.ipv6)
                    .install()?
                    != Masquerade::Installed
                {
                    tracing::warn!("--ip-masq needs the program nft: pods do not reach the world");
                }
            }
            Role::Daemon { masquerades: false } => nat::remove_table(&Names::of(DAEMON))?,
            Role::Kubelet { .. } => {}
        }
        // A bare file name has no directory to sync.
        certs::write_public(
            &std::path::Path::new(".").join(&self.config.subnet_file),
            env.to_string().as_bytes(),
        )?;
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
        if matches!(self.config.role, Role::Kubelet { .. }) && self.written.is_some() {
            let _ = std::fs::remove_file(&self.config.subnet_file);
        }
    }
}
