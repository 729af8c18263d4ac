//! The command `coracle up`, and the role of a cluster of one process.

use std::time::Instant;

use async_trait::async_trait;
use kubelet_lite::RuntimeKind;
use run_process::host::rootless;
use run_process::host::signals::{Signals, StoppedAtOnce};
use run_process::inside;
use run_process::supervisor::{Stage, Supervisor};
use settings::cluster::Settings;
use settings::node::shared_images;

use super::cluster_store::ClusterStore;
use super::contexts::{Contexts, RenewContexts};
use super::control_plane::ControlPlane;
use super::directory::DataDir;
use super::life;
use super::listeners::Listeners;
use super::nodes::Nodes;
use super::pki::{Pki, PkiConfig};
use super::preload::Preload;
use super::role::Role;
use super::tls::Tls;
use super::workloads::{install_class, simulate_add_ons};
use crate::clean;

/// The settings with the version of Kubernetes that the directory has run as, unless they raise it.
pub fn keeping_version(
    record: &settings::Record,
    data_dir: &std::path::Path,
) -> anyhow::Result<settings::Record> {
    match local::identity::has_run(data_dir) && !record.is_temporary() && !inside::is_inside() {
        true => record.keeping_version(data_dir),
        false => Ok(record.clone()),
    }
}

/// Enters a user namespace if a user's node runs containers. No thread may exist yet.
pub fn enter_rootless(options: &Settings, data_dir: &DataDir) -> anyhow::Result<()> {
    if !rootless::is_root() && !options.is_simulated() && options.runtime != RuntimeKind::Cri {
        // Now, because processes in other users' namespaces cannot be looked at from inside of one.
        let killed = clean::remove_dead_rootless(&clean::find_rootless()).len();
        if killed > 0 {
            tracing::info!("killed {killed} pods whose cluster was killed and its data deleted");
        }
        rootless::enter(&data_dir.runtime());
        // A cluster that has run still starts, so that its data can be reached. Its pods get an event.
        if !local::identity::has_run(data_dir.path()) {
            check_process_limit(options)?;
        }
    }
    Ok(())
}

/// Fails if the node would start no pod, because it cannot limit their processes.
fn check_process_limit(options: &Settings) -> anyhow::Result<()> {
    let cgroups = rootless::Abilities::entered().map(|abilities| &abilities.limits_cpu);
    let limit = options.containers.hardening.policy().pod_pids_limit;
    if let (Some(limit), Some(Err(reason))) = (limit, cgroups) {
        anyhow::bail!(
            "no pod could start, because the limit of {limit} processes in a pod cannot be enforced: {reason}; \
             run as root, or set podPidsLimit or --pod-max-pids to -1"
        );
    }
    Ok(())
}

/// Joins the user's store of images, and links the cluster's images into its directory. A cluster also runs without it.
fn share_images(options: &Settings, data_dir: &DataDir, place: Option<&std::path::Path>) {
    let is_built_in = options.containers.kind(options.runtime) != RuntimeKind::Cri;
    if is_built_in && !options.is_simulated() && !inside::is_inside() {
        let images = local::data_dir::images_path(data_dir.path());
        let store = container_runtime::image::Store::open_sharing(&images, place);
        if let Err(error) = store.and_then(|store| store.link_all()) {
            tracing::warn!(%error, "the data directory may lack some of the cluster's images");
        }
    }
}

pub fn run(record: &settings::Record, renew_contexts: RenewContexts) -> anyhow::Result<()> {
    let started = Instant::now();
    // Before the first check of the settings, which allows more nodes if they are simulated.
    let kept = record.data_dir().ok().and_then(|path| record.keeping_simulation(&path));
    let record = kept.as_ref().unwrap_or(record);
    let data_dir = DataDir::open(&Settings::of(record)?)?;
    if !inside::is_inside() {
        settings::cluster::volume_disks::take_mounted(data_dir.path(), record)?;
    }
    let mut options = super::preflight::settle(record, data_dir.path())?;
    options.follow_host(data_dir.path())?;
    let preload = Preload::prepare(&options, &data_dir)?;
    let shared = shared_images::place_for(data_dir.path(), options.record.is_temporary());
    enter_rootless(&options, &data_dir)?;
    share_images(&options, &data_dir, shared.as_deref());
    let role = Alone { options: &options, data_dir: &data_dir, renew_contexts };
    let result = match options.is_isolated() {
        true => super::isolated::run(&options, &data_dir, preload, started, renew_contexts),
        false => life::run(&role, &Supervisor::default(), &options, &data_dir, preload, started),
    };
    if result.as_ref().is_err_and(|error| error.is::<StoppedAtOnce>()) {
        data_dir.close_at_exit();
        return result;
    }
    rootless::leave();
    data_dir.close().and(result)
}

struct Alone<'a> {
    options: &'a Settings,
    data_dir: &'a DataDir,
    renew_contexts: RenewContexts,
}

#[async_trait(?Send)]
impl Role for Alone<'_> {
    async fn open(
        &self,
        pki: PkiConfig,
        listeners: &mut Listeners,
        signals: &mut Signals,
    ) -> anyhow::Result<(Pki, ClusterStore)> {
        let pki = Pki::start(pki);
        let opening = ClusterStore::open(self.options, self.data_dir, &listeners.urls);
        // An external one may keep us waiting.
        let store = match self.options.etcd.is_external() {
            true => signals.or_stop(opening).await?,
            false => opening.await?,
        };
        Ok((pki.await?, store))
    }

    async fn node_options(&self, _: &ControlPlane) -> anyhow::Result<Settings> {
        Ok(self.options.clone())
    }

    async fn serve(
        &self,
        options: &Settings,
        cluster: &ControlPlane,
        nodes: &Nodes,
        _: &Tls,
        stage: &Stage,
    ) -> anyhow::Result<()> {
        super::former_nodes::remove(stage, cluster, nodes);
        if !inside::is_inside() && !options.record.is_temporary() {
            let data_dir = self.data_dir.path().to_owned();
            Contexts { data_dir, renew: self.renew_contexts, copy: None }.start(stage);
        }
        if nodes.are_hollow() {
            simulate_add_ons(stage, options, cluster).await?;
        }
        if nodes.run_containers() {
            super::cluster_info::start(stage, cluster, self.data_dir.pki().join("ca.crt"));
        }
        if let Some(volumes) =
            options.local_volumes(self.data_dir.path()).filter(|_| nodes.run_containers())
        {
            stage.job("local-volumes", (volumes, cluster.admin()), |(volumes, admin), stop| {
                install_class(volumes, admin, stop)
            });
        }
        Ok(())
    }
}
