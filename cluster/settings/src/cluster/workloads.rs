//! The choice of controllers, scheduler and volume provisioner.

use std::path::Path;

use controller_manager::LocalVolumes;

use super::options::Settings;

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
    pub no_local_volumes: bool,
    /// Number of finished pods to keep, 0 for all [default: 12500]
    #[arg(long, value_name = "N", conflicts_with = "no_controller_manager")]
    pub terminated_pod_gc_threshold: Option<usize>,
}

impl Settings {
    pub fn local_volumes(&self, data_dir: &Path) -> Option<LocalVolumes> {
        let is_on = !self.workloads.no_local_volumes && !self.workloads.no_controller_manager;
        is_on.then(|| LocalVolumes {
            node: self.host.name.clone(),
            directory: data_dir.join("volumes"),
        })
    }
}
