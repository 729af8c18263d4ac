//! A node's network beyond its own bridge: ranges for nodes that join, routes to them, or CNI plug-ins.

use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};

use controller_manager::PodRanges;
use kube::Client;
use network::cidr::DEFAULT_CLUSTER_CIDR;
use network::overlay::SubnetEnv;
use objects::Identity;
use pod_network::kubernetes::Cluster;
use pod_network::{Role, bootstrap};
use tokio_util::sync::CancellationToken;

use super::control_plane::{ControlPlane, Group};
use super::{NodePlan, Options, PodNetwork, advertised_address};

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

impl Options {
    /// `--cluster-cidr` with `--node-cidr-mask-size`.
    pub fn pod_ranges(&self) -> Option<PodRanges> {
        self.cluster_cidr?.divided(self.node_cidr_mask_size).ok()
    }

    pub(super) fn check_pod_ranges(&self) -> Result<(), String> {
        let Some(ranges) = self.cluster_cidr else { return Ok(()) };
        for services in self.service_ranges.get().iter() {
            if ranges.iter().any(|pods| pods.contains(&services) || services.contains(&pods)) {
                return Err(format!("--cluster-cidr overlaps the Services' {services}"));
            }
        }
        ranges.divided(self.node_cidr_mask_size).map(drop)
    }
}

/// The built-in network between hosts, on one node.
pub struct Overlay(pod_network::Config);

impl Overlay {
    /// `None` where CNI plug-ins attach the pods, and without root.
    pub fn of(options: &NetworkOptions, network: &PodNetwork, address: IpAddr) -> Option<Self> {
        let is_used = options.cni_conf_dir.is_none() && !network::node_netns::is_separate();
        let (bridge, subnet) = (network.names().bridge(), network.pod_cidr);
        // Behind NAT the node's address is that of no interface.
        let interfaces = [address, advertised_address(Ipv4Addr::UNSPECIFIED.into())];
        is_used.then(|| {
            Self(pod_network::Config {
                role: Role::Kubelet {
                    bridge,
                    subnet,
                    network: network.cluster_cidr,
                    ipv6: network.ipv6,
                    directory: network.directory.clone(),
                },
                interfaces: interfaces.map(|address| address.to_string()).into(),
                public_ip: if let IpAddr::V4(address) = address { Some(address) } else { None },
                subnet_file: options.subnet_file.clone(),
                bgp_password_file: options.bgp_password_file.clone(),
            })
        })
    }

    pub async fn run(self, client: Client, node_name: String, stop: CancellationToken) {
        pod_network::kubernetes::run(self.0, Cluster { client, node_name, file: None }, stop).await;
    }
}

/// Lets the controller manager assign ranges once the cluster's own nodes have registered theirs, and
/// brings up the network between hosts when another node asks for it.
pub fn start(
    group: &Group,
    options: &Options,
    cluster: &ControlPlane,
    plans: &[NodePlan],
    runtime_dir: &Path,
) {
    let kept = PodNetwork::read(runtime_dir).ok().flatten();
    let range = options.pod_ranges().or(kept.as_ref().map(PodNetwork::ranges));
    let range = range.unwrap_or(DEFAULT_CLUSTER_CIDR.into());
    let own = plans.iter().find(|plan| !plan.runtime.pretends()).map(|plan| plan.name.clone());
    let (connector, ready, ranges) =
        (cluster.connector.clone(), cluster.ready.clone(), cluster.cluster_cidr.clone());
    let (flags, host, stop) = (options.network.clone(), cluster.host.clone(), group.token());
    // Thousands of simulated nodes are not worth another cache of them.
    let expects_hosts = plans.len() <= 1 && flags.cni_conf_dir.is_none();
    let is_first = own.is_none() || options.host.ranges.is_none();
    group.spawn(async move {
        stop.run_until_cancelled(ready.cancelled()).await?;
        ranges.send_replace(Some(range));
        let admin = expects_hosts.then(|| connector(Identity::new("system:apiserver", &["system:masters"])))?;
        if is_first {
            stop.run_until_cancelled(bootstrap::needed(&admin, own.clone())).await?;
        }
        if let Err(error) = stop.run_until_cancelled(bootstrap::create_config_map(&admin, range.ipv4, range.ipv6)).await? {
            tracing::warn!(%error, "cannot create the ConfigMap kube-flannel-cfg; nodes use vxlan without it");
        }
        let (name, kept) = (own?, kept?);
        super::host_watch::rerun(host, |host| host.address, stop, |host, stop| {
            let (overlay, client) = (Overlay::of(&flags, &kept, host.address), connector(Identity::node(&name)));
            let name = name.clone();
            async move {
                match overlay {
                    Some(overlay) => overlay.run(client, name, stop).await,
                    None => tracing::warn!("without root, this node's pods and those of other hosts do not reach each other"),
                }
            }
        }).await;
        Some(())
    });
}
