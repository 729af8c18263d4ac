//! The settings of the API server that are the same wherever it runs.

use std::ops::RangeInclusive;
use std::time::Duration;

use local::exit::Usage;

use super::access::AccessOptions;
use super::admission_plugins::AdmissionPlugins;
use super::history::History;
use super::memory_budget::MemoryBudget;
use crate::declaration::Declared;
use crate::flags::{duration, duration_or_zero, port_range};
use crate::kubernetes_version::KubernetesVersion;

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode)]
pub struct ApiSettings {
    /// Range of the ports of Services of type NodePort
    #[arg(long, value_name = "FROM-TO", default_value = "30000-32767", value_parser = port_range)]
    #[setting(topic = Network, file = One("networking.nodePortRange"))]
    pub service_node_port_range: RangeInclusive<u16>,
    /// Interval at which old versions are removed from the store, 0 for never
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = duration_or_zero)]
    #[setting(topic = Store)]
    pub etcd_compaction_interval: Duration,
    /// Minimum duration of a watch without `timeoutSeconds`
    #[arg(long, value_name = "SECONDS", default_value_t = 1800, value_parser = clap::value_parser!(u32).range(1..))]
    #[setting(topic = ControlPlane)]
    pub min_request_timeout: u32,
    /// Timeout of all requests except watches, logs and streams
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = duration)]
    #[setting(topic = ControlPlane)]
    pub request_timeout: Duration,
    #[command(flatten)]
    pub version: KubernetesVersion,
    #[command(flatten)]
    pub admission: AdmissionPlugins,
    #[command(flatten)]
    pub budget: MemoryBudget,
    #[command(flatten)]
    pub history: History,
    #[command(flatten)]
    pub access: AccessOptions,
}

impl ApiSettings {
    pub fn check(&self) -> Result<(), Usage> {
        self.admission.chosen().map(drop)
    }
}
