//! The settings of the parts that run beside the API server, in `up`, a server and a test cluster.

use local::exit::Usage;
use scheduler::configuration::Configuration;

use super::node_marks::NodeMarks;
use crate::controllers::ControllerSettings;
use crate::declaration::Declared;
use crate::kubelet::common::CommonOptions;
use crate::scheduler::SchedulerSettings;

/// Controllers without which the cluster never becomes ready.
const NEEDED_CONTROLLERS: [&str; 2] = ["serviceaccount", "node-lifecycle"];

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode)]
pub struct PartOptions {
    /// Run no controllers, so that a separate controller manager can; `ready` then means the API alone
    #[arg(long, conflicts_with_all = ["controllers", "node_monitor_grace_period",
        "horizontal_pod_autoscaler_sync_period", "terminated_pod_gc_threshold"])]
    #[setting(topic = ControlPlane)]
    pub no_controller_manager: bool,
    /// Run no scheduler, so that a separate one can
    #[arg(long, conflicts_with = "scheduler_config")]
    #[setting(topic = ControlPlane)]
    pub no_scheduler: bool,
    /// Do not provision volumes in the data directory, nor create the StorageClass `standard`
    #[arg(long)]
    #[setting(topic = Nodes, file = Unless("addons.localVolumes"), no_export_flag)]
    pub no_local_volumes: bool,
    #[command(flatten)]
    pub controllers: ControllerSettings,
    #[command(flatten)]
    scheduler: SchedulerSettings,
    #[command(flatten)]
    pub marks: NodeMarks,
    #[command(flatten)]
    pub kubelet: CommonOptions,
}

impl PartOptions {
    pub fn check(&self, nodes: u32) -> Result<(), Usage> {
        self.kubelet.resources.check()?;
        self.marks.check(nodes)?;
        let disabled = self.controllers.disabled()?;
        match NEEDED_CONTROLLERS.into_iter().find(|name| disabled.contains(name)) {
            Some(name) => Err(Usage(format!(
                "--controllers: the cluster is never ready without {name}; add it, or use --no-controller-manager"
            ))),
            None => Ok(()),
        }
    }

    /// Reads the file of `--scheduler-config`.
    pub fn scheduler(&self) -> anyhow::Result<Configuration> {
        let file = self.scheduler.read()?;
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
