//! The settings of the controllers that are the same wherever they run.

use std::time::Duration;

use controller_manager::PodRanges;
use ipnet::IpNet;
use local::exit::Usage;

use crate::declaration::Declared;
use crate::flags::duration;

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode)]
pub struct ControllerSettings {
    /// Controllers to run: `*` for all, NAME adds one, -NAME removes one
    #[arg(long, value_name = "LIST", default_value = "*", value_delimiter = ',')]
    #[setting(topic = ControlPlane)]
    pub controllers: Vec<String>,
    /// Addresses of all pods: an IPv4 range, and for dual stack an IPv6 range after a comma
    /// [default: 10.244.0.0/16, or the next that is free here; none for the controllers alone]
    #[arg(long, alias = "pod-network-cidr", value_name = "CIDR")]
    #[setting(topic = Network)]
    #[setting(file = One("networking.podSubnet"), ignored_in_tests, no_export_flag)]
    pub cluster_cidr: Option<PodRanges>,
    /// Prefix length of each node's part of the IPv4 range [default: 24]
    #[arg(long, alias = "node-cidr-mask-size-ipv4", value_name = "N", requires = "cluster_cidr")]
    #[setting(topic = Network, ignored_in_tests)]
    pub node_cidr_mask_size: Option<u8>,
    /// Maximum lifetime of certificates requested through the API
    #[arg(long, value_name = "DURATION", default_value = "8760h", value_parser = duration)]
    #[setting(topic = Certificates)]
    pub cluster_signing_duration: Duration,
    /// Time without a heartbeat after which a node is unreachable [default: 50s]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    #[setting(topic = ControlPlane)]
    pub node_monitor_grace_period: Option<Duration>,
    /// Interval between two rounds of an autoscaler [default: 15s]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    #[setting(topic = ControlPlane)]
    pub horizontal_pod_autoscaler_sync_period: Option<Duration>,
    /// Number of finished pods to keep, 0 for all [default: 12500]
    #[arg(long, value_name = "N")]
    #[setting(topic = ControlPlane)]
    pub terminated_pod_gc_threshold: Option<usize>,
}

impl ControllerSettings {
    pub fn disabled(&self) -> Result<Vec<&'static str>, Usage> {
        controller_manager::unselected(&self.controllers)
            .map_err(|fault| Usage(format!("--controllers: {fault}")))
    }

    /// `--cluster-cidr` with `--node-cidr-mask-size`.
    pub fn pod_ranges(&self) -> Option<PodRanges> {
        self.cluster_cidr?.divided(self.node_cidr_mask_size).ok()
    }

    pub fn check_ranges(&self, of_services: impl IntoIterator<Item = IpNet>) -> Result<(), Usage> {
        let Some(ranges) = self.cluster_cidr else { return Ok(()) };
        for services in of_services {
            let overlaps = |pods: &IpNet| pods.contains(&services) || services.contains(pods);
            if let Some(pods) = ranges.iter().find(overlaps) {
                return Err(Usage(format!(
                    "--cluster-cidr {pods} overlaps --service-cluster-ip-range {services}; change one"
                )));
            }
        }
        ranges.divided(self.node_cidr_mask_size).map(drop).map_err(Usage)
    }
}
