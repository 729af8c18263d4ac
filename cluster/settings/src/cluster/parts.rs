//! The settings of the parts that run within `up` and a server, under upstream's names.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use local::exit::Usage;
use scheduler::configuration::Configuration;

use crate::flags::{duration, duration_or_zero, port_range};
use crate::kinds::Input;
use crate::kubelet::common::CommonOptions;
use crate::scheduler::read_configuration;

/// Controllers without which the cluster never becomes ready.
const NEEDED_CONTROLLERS: [&str; 2] = ["serviceaccount", "node-lifecycle"];

#[derive(Clone, Debug, clap::Args)]
pub struct PartOptions {
    #[command(flatten)]
    pub kubelet: CommonOptions,
    /// Range of the ports of Services of type NodePort
    #[arg(long, value_name = "FROM-TO", default_value = "30000-32767", value_parser = port_range)]
    pub service_node_port_range: RangeInclusive<u16>,
    /// Further names and addresses in the API's certificate, separated by commas
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = crate::flags::alternative_name)]
    pub tls_san: Vec<String>,
    /// Seconds that a watch without `timeoutSeconds` lasts at least [default: 1800]
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..))]
    min_request_timeout: Option<u32>,
    /// Interval at which old versions are removed from the store, 0 for never [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = duration_or_zero)]
    etcd_compaction_interval: Option<Duration>,
    /// Controllers to run: `*` for all, NAME adds one, -NAME removes one [default: *]
    #[arg(
        long,
        value_name = "LIST",
        value_delimiter = ',',
        conflicts_with = "no_controller_manager"
    )]
    controllers: Vec<String>,
    /// Time without a heartbeat after which a node is unreachable [default: 50s]
    #[arg(long, value_name = "DURATION", value_parser = duration, conflicts_with = "no_controller_manager")]
    pub node_monitor_grace_period: Option<Duration>,
    /// Interval between two rounds of an autoscaler [default: 15s]
    #[arg(long, value_name = "DURATION", value_parser = duration, conflicts_with = "no_controller_manager")]
    horizontal_pod_autoscaler_sync_period: Option<Duration>,
    /// Address of the controller manager's port for metrics and health [default: --bind-address]
    #[arg(long, value_name = "IP", conflicts_with = "no_controller_manager")]
    pub controller_manager_bind_address: Option<IpAddr>,
    /// A KubeSchedulerConfiguration, with profiles, the weights of plug-ins and extenders
    #[arg(long, value_name = "FILE", conflicts_with = "no_scheduler")]
    scheduler_config: Option<Input>,
    /// Address of the scheduler's port for metrics and health [default: --bind-address]
    #[arg(long, value_name = "IP", conflicts_with = "no_scheduler")]
    pub scheduler_bind_address: Option<IpAddr>,
}

impl PartOptions {
    pub fn check(&self) -> Result<(), Usage> {
        self.kubelet.resources.check()?;
        self.disabled_controllers().map(drop)
    }

    pub fn tune_api(&self, config: &mut apiserver::Config) {
        config.node_ports = self.service_node_port_range.clone();
        if let Some(seconds) = self.min_request_timeout {
            config.min_request_timeout = Duration::from_secs(seconds.into());
        }
        if let Some(interval) = self.etcd_compaction_interval {
            config.compaction_interval = interval;
        }
    }

    pub fn tune_controllers(&self, config: &mut controller_manager::Config) -> Result<(), Usage> {
        config.disabled = self.disabled_controllers()?;
        if let Some(period) = self.node_monitor_grace_period {
            config.timings.node_grace = period;
        }
        if let Some(period) = self.horizontal_pod_autoscaler_sync_period {
            config.timings.autoscaler_period = period;
        }
        Ok(())
    }

    fn disabled_controllers(&self) -> Result<Vec<&'static str>, Usage> {
        if self.controllers.is_empty() {
            return Ok(Vec::new());
        }
        let disabled = controller_manager::unselected(&self.controllers)
            .map_err(|fault| Usage(format!("--controllers: {fault}")))?;
        match NEEDED_CONTROLLERS.into_iter().find(|name| disabled.contains(name)) {
            Some(name) => Err(Usage(format!(
                "--controllers: the cluster is never ready without {name}; add it, or use --no-controller-manager"
            ))),
            None => Ok(disabled),
        }
    }

    /// Reads the file of `--scheduler-config`.
    pub fn scheduler(&self) -> anyhow::Result<Configuration> {
        let file = read_configuration(self.scheduler_config.as_deref())?;
        let election = &file.leader_election;
        let times = [&election.lease_duration, &election.renew_deadline, &election.retry_period];
        if file.client_connection.kubeconfig.is_some()
            || election.leader_elect.is_some()
            || times.into_iter().chain([&election.resource_name]).any(Option::is_some)
        {
            tracing::warn!(
                "--scheduler-config: clientConnection and leaderElection have no effect within one process"
            );
        }
        Ok(file)
    }
}
