//! A node's network beyond its own bridge: ranges for nodes that join, routes to them, or CNI plug-ins.

use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;

use kube::Client;
use kubelet_lite::node::host::HostState;
use network::overlay::SubnetEnv;
use pod_network::Role;
use pod_network::kubernetes::Cluster;
use tokio_util::sync::CancellationToken;

use super::pod_network::PodNetwork;
use crate::host::address::advertised_address;
use crate::host::watch::{HostWatch, rerun};

/// Flags of `up` and `kubelet`.
#[derive(Clone, Debug, clap::Args)]
pub struct NetworkOptions {
    /// Attach pods by the first CNI configuration in DIR, not to the built-in network [DIR: /etc/cni/net.d]
    #[arg(long, value_name = "DIR", num_args = 0..=1, default_missing_value = "/etc/cni/net.d")]
    cni_conf_dir: Option<PathBuf>,
    /// Directories of CNI plug-ins, separated by commas
    #[arg(
        long,
        value_name = "DIRS",
        value_delimiter = ',',
        default_value = "/opt/cni/bin,/usr/lib/cni",
        requires = "cni_conf_dir"
    )]
    cni_bin_dir: Vec<PathBuf>,
    /// File that tells the node's range once the cluster spans hosts
    #[arg(long, value_name = "FILE", default_value = SubnetEnv::PATH, conflicts_with = "cni_conf_dir")]
    subnet_file: PathBuf,
    /// Password of BGP sessions (TCP-MD5)
    #[arg(long, value_name = "FILE", conflicts_with = "cni_conf_dir")]
    bgp_password_file: Option<PathBuf>,
    /// Add no rules for pods to the firewalls of Docker, ufw, firewalld and others
    #[arg(long)]
    pub no_firewall_rules: bool,
}

impl NetworkOptions {
    pub fn cni(&self) -> Option<network::cni::Directories> {
        let programs = self.cni_bin_dir.iter().flat_map(std::path::absolute).collect();
        Some(network::cni::Directories { config: self.cni_conf_dir.clone()?, programs })
    }
}

/// The built-in network between hosts, on one node.
#[derive(Clone)]
pub struct Overlay {
    pub flags: NetworkOptions,
    pub network: PodNetwork,
    pub client: Client,
    pub node_name: String,
    pub host: HostWatch,
}

impl Overlay {
    /// Starts anew when the host's address changes. Ends at once where CNI plug-ins attach the pods, and without root.
    pub async fn run(self, stop: CancellationToken) {
        if self.flags.cni_conf_dir.is_some() {
            return;
        }
        if network::node_netns::is_separate() {
            return tracing::warn!(
                "without root, this node's pods and those of other hosts do not reach each other"
            );
        }
        let work = |host: HostState, stop| {
            let cluster = Cluster {
                client: self.client.clone(),
                node_name: self.node_name.clone(),
                file: None,
            };
            pod_network::kubernetes::run(self.config(host.address), cluster, stop)
        };
        rerun(self.host.clone(), |host| host.address, stop, work).await;
    }

    fn config(&self, address: IpAddr) -> pod_network::Config {
        let Self { flags, network, .. } = self;
        // Behind NAT the node's address is that of no interface.
        let interfaces = [address, advertised_address(Ipv4Addr::UNSPECIFIED.into())];
        pod_network::Config {
            role: Role::Kubelet {
                bridge: network.names().bridge(),
                subnet: network.pod_cidr,
                network: network.cluster_cidr,
                ipv6: network.ipv6,
                directory: network.directory.clone(),
            },
            interfaces: interfaces.map(|address| address.to_string()).into(),
            public_ip: if let IpAddr::V4(address) = address { Some(address) } else { None },
            subnet_file: flags.subnet_file.clone(),
            bgp_password_file: flags.bgp_password_file.clone(),
        }
    }
}
