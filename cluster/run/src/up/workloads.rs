//! The choice of controllers, scheduler and volume provisioner in `coracle up`.

use controller_manager::LocalVolumes;
use run_process::supervisor::Stage;
use settings::cluster::Settings;
use tokio_util::sync::CancellationToken;

use super::control_plane::ControlPlane;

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

/// Starts the controller `hollow` apart from the others, which also run with real pods.
pub async fn simulate_add_ons(
    stage: &Stage,
    options: &Settings,
    cluster: &ControlPlane,
) -> anyhow::Result<()> {
    if options.parts.no_controller_manager {
        return Ok(());
    }
    if !options.parts.no_local_volumes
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
