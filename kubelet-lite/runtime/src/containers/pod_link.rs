//! Addresses and interfaces of pods on the built-in network.

use network::{LinkOptions, PodLink, PodSettings, ipam, ipv6};

use super::directory::NetworkRecord;
use super::state::Containers;
use runtime_contract::SandboxConfig;

impl Containers {
    /// Assigns the pod's addresses.
    pub(super) fn plan_link(
        &self,
        id: &str,
        pod: &SandboxConfig,
    ) -> Result<NetworkRecord, network::Error> {
        let (config, mut host_ports) = (&self.config, crate::ports::host_ports(pod)?);
        self.confine(&mut host_ports);
        let address = self.ipam().assign_with(id, &PodSettings::read(&config.root).blocks)?;
        Ok(NetworkRecord {
            netns: self.names.netns(id),
            veth: self.names.veth(id),
            address,
            address6: config
                .ipv6
                .map(|ranges| ipv6::address(ranges.node, config.pod_cidr, address)),
            host_ports,
            cni: None,
            chain: None,
            warnings: Vec::new(),
        })
    }

    pub(super) fn link(&self, record: &NetworkRecord, bridge: u32) -> PodLink {
        let (settings, range) = (PodSettings::read(&self.config.root), self.config.pod_cidr);
        PodLink {
            netns: record.netns.clone(),
            veth: record.veth.clone(),
            bridge,
            address: record.address,
            prefix_len: range.prefix_len(),
            gateway: ipam::gateway(range),
            options: LinkOptions {
                routed: true,
                mtu: settings.route_mtu(),
                ipv6: record
                    .address6
                    .zip(self.config.ipv6.map(|ranges| ipv6::gateway(ranges.node))),
            },
        }
    }
}

impl NetworkRecord {
    pub(super) fn addresses(&self) -> impl Iterator<Item = String> {
        [self.address.to_string()].into_iter().chain(self.address6.map(|one| one.to_string()))
    }
}
