//! The machine as a whole: its resources, its shutdown and its plug-ins.

use std::io;
use std::path::Path;
use std::time::Duration;

use async_trait::async_trait;
use futures::FutureExt;
use serde_json::Value;
use tokio::sync::watch;

use super::pod::HostPod;
use crate::checkpoint::blocking;
use crate::layout::{Layout, PodName};
use crate::pod::image_gc;
use crate::pod::shared::Shared;
use crate::pod::types::{Handler, Pod};
use crate::probe::handler::{self, Outcome, Target};
use crate::provider::{PodProvider, Profile, Provider};
use crate::runtime::Runtime;
use crate::volume::csi;
use crate::{device, eviction, lifecycle, node, plugin, shutdown};

/// Interval at which a node with CSI drivers compares its CSINode and Node with them. A node may not watch
/// its CSINode.
const CSI_RESYNC: Duration = Duration::from_secs(10);

pub struct Host;

#[async_trait]
impl Provider for Host {
    fn profile(&self) -> Profile {
        Profile {
            resync_interval: Some(Duration::from_secs(60)),
            repeats_probes: true,
            reports_steps: true,
            started: "Container started",
        }
    }

    fn for_pod(&self) -> Box<dyn PodProvider> {
        Box::<HostPod>::default()
    }

    async fn keep_up(&self, shared: &Shared, registered: watch::Receiver<bool>) {
        let (place, layout) = (shared.config.pod_logs.clone(), shared.layout.clone());
        let recovered = blocking(move || place.recover(&layout)).await;
        if let Err(error) = recovered {
            tracing::warn!(%error, "logs of former pods may stay on this host");
        }
        let tasks = [
            node::allocatable::enforce(shared).boxed(),
            crate::pause::resume_abandoned(shared).boxed(),
            eviction::run(shared).boxed(),
            image_gc::run(shared).boxed(),
            shutdown::run(shared).boxed(),
            plugin::run(shared).boxed(),
            crate::volume::local::run(shared).boxed(),
            report_csi(shared, registered).boxed(),
            device::server::run(shared).boxed(),
            device::pod_resources::run(shared).boxed(),
            crate::cri_server::run(shared).boxed(),
            device::inventory::report(shared).boxed(),
        ];
        futures::future::join_all(tasks).await;
    }

    fn complete_node_status(&self, runtime: &dyn Runtime, status: &mut Value) {
        node::features::add(status, runtime);
    }

    fn disk<'a>(&self, layout: &'a Layout) -> Option<&'a Path> {
        Some(layout.root())
    }

    async fn pods_with_files(&self, layout: &Layout) -> io::Result<Vec<PodName>> {
        let layout = layout.clone();
        blocking(move || layout.pods_with_files()).await
    }

    async fn probe(
        &self,
        shared: &Shared,
        target: &Target,
        probe: &Handler,
        timeout: Duration,
    ) -> Outcome {
        handler::run(shared, target, probe, timeout).await
    }

    async fn hook(
        &self,
        shared: &Shared,
        pod: &Pod,
        container: &str,
        id: &str,
        hook: &Handler,
    ) -> Result<(), String> {
        lifecycle::call(shared, pod, container, id, hook).await
    }
}

/// Reports drivers and volumes after each registration of the Node, and restores what others change.
async fn report_csi(shared: &Shared, mut registered: watch::Receiver<bool>) {
    let (due, reports) = watch::channel(true);
    let ask = async {
        loop {
            let is_due = tokio::select! {
                Ok(()) = registered.changed() => true,
                () = tokio::time::sleep(CSI_RESYNC) => !shared.csi.drivers.all().is_empty(),
            };
            due.send_if_modified(|_| is_due);
        }
    };
    tokio::select! {
        () = ask => {}
        () = csi::report::run(shared, reports) => {}
    }
}
