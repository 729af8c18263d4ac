//! The steps of a start that load images and apply manifests.

use std::path::PathBuf;
use std::time::Duration;

use client::EventRecorder;
use local::identity;
use run_admin::manifests;
use run_process::faults::{Faults, Reporter};
use run_process::inside;
use run_process::supervisor::Stage;
use settings::cluster::{Settings, gateway_definitions};
use settings::cluster_file::k3s::places;
use settings::k3s_host::K3sDirectory;
use settings::manifests::Manifest;
use tokio_util::sync::CancellationToken;

use super::apply::Follower;
use super::gateway_api::GatewayApi;
use super::image_folder::ImageFolder;
use super::images::{self, Failed};
use super::tracker::Tracker;
use crate::up::announce::node_reference;
use crate::up::cluster_store::ClusterStore;
use crate::up::control_plane::ControlPlane;
use crate::up::directory::DataDir;

/// Time for a webhook's image to be pulled and its pod to start. `up -d` waits three minutes for an idle start.
const FIRST_START_TIMEOUT: Duration = Duration::from_secs(150);
/// Time after which a later start goes on, while its manifests are still being applied.
const LATER_START_TIMEOUT: Duration = Duration::from_secs(30);

pub struct Preload {
    data_dir: PathBuf,
    tracker: Tracker,
    /// The objects without which the start fails. `None` if the cluster has run.
    required: Option<Vec<Manifest>>,
    failed_images: Vec<Failed>,
    /// `None` leaves it to the manifests.
    wants_helm: Option<bool>,
    runs_pods: bool,
    job_image: run_helm::JobImage,
    static_folder: Option<PathBuf>,
    gateway_api: Option<GatewayApi>,
    image_folder: Option<ImageFolder>,
    packaged: run_helm::Packaged,
}

/// The cluster that gets the manifests.
pub struct Target {
    pub connector: client::Connector,
    /// The node that gets the events.
    pub node: String,
    /// See [`ControlPlane::ready`].
    pub ready: CancellationToken,
    pub is_read_only: bool,
    /// The store, if other servers may share it.
    pub shared: Option<ClusterStore>,
}

impl Target {
    pub fn of(cluster: &ControlPlane, options: &Settings) -> Self {
        Self {
            shared: options.host.is_server.then(|| cluster.store.clone()),
            connector: cluster.connector.clone(),
            node: cluster.name.clone(),
            ready: cluster.ready.clone(),
            is_read_only: cluster.store.is_read_only(),
        }
    }
}

impl Preload {
    /// Loads the images. It has to come before this process enters a user namespace, in which Docker and Podman
    /// would take the user for root.
    pub fn prepare(options: &Settings, data_dir: &DataDir) -> anyhow::Result<Self> {
        let (flags, data_dir) = (&options.preload, data_dir.path().to_owned());
        let (mut tracker, mut required) = (Tracker::new(flags.manifests.paths()), None);
        let is_first = options.memory || !identity::has_run(&data_dir);
        if is_first {
            // Before they are read, so that a change in between is seen.
            tracker.take_changed();
            required = Some(options.read_preload()?);
        }
        flags
            .folder
            .iter()
            .for_each(|folder| tracker.add_folder(folder.to_path_buf(), &flags.skip_manifest));
        let mut failed_images = Vec::new();
        for failed in images::load(options, &data_dir) {
            anyhow::ensure!(!is_first, "{failed}");
            failed_images.push(failed);
        }
        let k3s: K3sDirectory = options.record.values.part()?;
        k3s.offer(places::STATIC_PODS);
        k3s.offer(places::MANIFESTS);
        let image_folder = ImageFolder::from_record(&options.record, &data_dir);
        let packaged = run_helm::Packaged::from_settings(options)?;
        anyhow::ensure!(!(packaged.is_asked_for() && flags.no_helm_charts), local::exit::Usage("--k3s-parts installs HelmCharts; leave out --no-helm-charts and disable-helm-controller".to_owned()));
        let has_charts = flags.helm_charts || packaged.is_asked_for();
        let wants_helm = (has_charts || flags.no_helm_charts).then_some(has_charts);
        let runs_pods = !options.is_simulated();
        let services = &options.services;
        let is_brought = required.as_deref().is_some_and(gateway_definitions::is_among);
        // The machine's process installs them for isolated nodes.
        let gateway_api =
            (services.gateway && !is_brought && !inside::is_inside()).then(|| GatewayApi {
                file: settings::kinds::owned(&services.gateway_definitions),
                is_first_start: is_first,
            });
        let job_image = run_helm::JobImage {
            name: flags.helm_job_image.clone(),
            registry: flags.system_registry.clone(),
        };
        let static_folder = flags.folder.as_ref().map(|folder| folder.with_file_name("static"));
        Ok(Self {
            data_dir,
            image_folder,
            packaged,
            tracker,
            required,
            failed_images,
            wants_helm,
            runs_pods,
            job_image,
            static_folder,
            gateway_api,
        })
    }

    /// See [`ImageFolder::load_archives`].
    pub async fn load_archives(&mut self) {
        if let Some(folder) = &mut self.image_folder {
            folder.load_archives().await;
        }
    }

    /// Applies the manifests, and starts the parts that follow them and the images. Returns notes about the faults.
    pub async fn apply(
        self,
        cluster: Target,
        stage: &Stage,
        events: EventRecorder,
        faults: Faults,
    ) -> anyhow::Result<Vec<String>> {
        let Self {
            data_dir,
            image_folder,
            packaged,
            mut tracker,
            required,
            failed_images,
            wants_helm,
            runs_pods,
            job_image,
            static_folder,
            gateway_api,
        } = self;
        let reporter =
            Reporter { faults: faults.clone(), events, node: node_reference(&cluster.node) };
        images::follow(stage, failed_images, data_dir.clone(), reporter.clone());
        if let Some(folder) = image_folder {
            folder.start(stage, Some(reporter.clone()));
        }
        if let Some(gateway_api) = gateway_api {
            gateway_api
                .install(manifests::client_of(&cluster.connector), stage, reporter.clone())
                .await;
        }
        if wants_helm.unwrap_or(tracker.has_paths()) {
            let kubeconfig = local::data_dir::Entry::Kubeconfig.at(&data_dir);
            let controller = run_helm::Controller {
                connector: cluster.connector.clone(),
                reporter: reporter.clone(),
                kubeconfig,
                runs_pods,
                job_image,
                static_folder,
            };
            controller
                .start(
                    stage,
                    wants_helm.is_some(),
                    cluster
                        .shared
                        .as_ref()
                        .map(|store| (cluster.node.as_str(), store.is_only_server())),
                )
                .await;
        }
        let client = manifests::client_of(&cluster.connector);
        let removed = CancellationToken::new();
        let note = packaged.start(stage, client, reporter.clone(), removed.clone()).await;
        let late_removal = (!removed.is_cancelled()).then_some(removed);
        if !tracker.has_paths() {
            return Ok(faults.notes().into_iter().chain(note).collect());
        }
        // The pods of webhooks may need DNS.
        cluster.ready.cancel();
        match required {
            // A full cluster has to start, or nobody could make room in it.
            Some(all) if cluster.is_read_only => {
                let reason = "it waits for room in the store";
                tracker.keep_refused(all.into_iter().map(|one| (one, reason.to_owned())).collect());
            }
            Some(all) => {
                if wants_helm != Some(false) {
                    run_helm::define_for(&cluster.connector, &all).await;
                }
                manifests::apply(&cluster.connector, &all, FIRST_START_TIMEOUT).await?
            }
            None => {}
        }
        let tried = CancellationToken::new();
        let follower = Follower {
            connector: cluster.connector.clone(),
            reporter,
            data_dir,
            defines_charts: wants_helm != Some(false),
            tried: tried.clone(),
            late_removal,
        };
        stage.part(super::apply::PART, (follower, tracker), |(follower, tracker), stop| {
            stop.run_until_cancelled_owned(follower.run(tracker))
        });
        let is_late = tokio::time::timeout(LATER_START_TIMEOUT, tried.cancelled()).await.is_err();
        let late = is_late.then(|| "the manifests are still being applied".to_owned());
        Ok(faults.notes().into_iter().chain(late).chain(note).collect())
    }
}
