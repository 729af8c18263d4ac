//! The choice of controllers, scheduler and volume provisioner in `coracle up`.

use controller_manager::LocalVolumes;
use tokio_util::sync::CancellationToken;

use super::Options;
use super::control_plane::ControlPlane;
use super::directory::DataDir;
use crate::supervisor::Stage;

#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Workloads {
    /// Run no controllers, so that a separate controller manager can; `ready` then means the API alone
    #[arg(long)]
    pub no_controller_manager: bool,
    /// Run no scheduler, so that a separate one can
    #[arg(long)]
    pub no_scheduler: bool,
    /// Do not provision volumes in the data directory, nor create the StorageClass `standard`
    #[arg(long)]
    no_local_volumes: bool,
    /// Number of finished pods to keep, 0 for all [default: 12500]
    #[arg(long, value_name = "N", conflicts_with = "no_controller_manager")]
    pub terminated_pod_gc_threshold: Option<usize>,
}

impl Options {
    pub fn local_volumes(&self, data_dir: &DataDir) -> Option<LocalVolumes> {
        let is_on = !self.workloads.no_local_volumes && !self.workloads.no_controller_manager;
        is_on.then(|| LocalVolumes {
            node: self.host.name.clone(),
            directory: data_dir.path().join("volumes"),
        })
    }
}

/// A claim that comes first gets the class afterwards.
pub async fn install_class(volumes: LocalVolumes, admin: kube::Client, stop: CancellationToken) {
    while let Some(Err(error)) = stop.run_until_cancelled(volumes.install_class(&admin)).await {
        if error.status().is_some_and(|status| status.code == 507) {
            stop.run_until_cancelled(tokio::time::sleep(super::space::RETRY_PAUSE)).await;
            continue;
        }
        let error = base::error::chain(&error);
        tracing::warn!(%error, "cannot create the StorageClass; the next start tries again");
        break;
    }
}

/// Starts the controller `hollow` apart from the others, which start before it is known whether this host can
/// run containers.
pub async fn simulate_add_ons(
    stage: &Stage,
    options: &Options,
    cluster: &ControlPlane,
) -> anyhow::Result<()> {
    if options.workloads.no_controller_manager {
        return Ok(());
    }
    if !options.workloads.no_local_volumes
        && let Err(error) = controller_manager::install_hollow_class(&cluster.admin()).await
    {
        let error = base::error::chain(&error);
        tracing::warn!(%error, "cannot create the StorageClass; the next start tries again");
    }
    let mut config = controller_manager::Config::new(cluster.connector.clone());
    config.has_hollow_pods = true;
    config.disabled =
        controller_manager::unselected(&["hollow".to_owned()]).map_err(anyhow::Error::msg)?;
    stage.part("hollow", config, controller_manager::run);
    Ok(())
}
