//! A worker's care for its pod's volumes: setup, refresh and removal.

use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::Arc;

use client::EventType::Warning;

use super::time::{NANOS_PER_SECOND, Time};
use super::types::{Container, Pod};
use super::worker::Worker;
use super::{env, references};
use crate::checkpoint::{blocking, failed};
use crate::runtime::host::mounts::remove_directory;
use crate::volume::external::{self, State, Upkeep};
use crate::volume::payload::Context;
use crate::volume::spec::ImageSource;
use crate::volume::{csi, setup};

/// Pause after a failed refresh; the pod keeps the files that it has.
const REFRESH_RETRY_SECONDS: i64 = 10;
/// Interval at which CSI volumes are republished and checked for expansion: a node may not watch claims.
const UPKEEP_SECONDS: i64 = 30;

impl Worker {
    /// Directories and volumes. Nothing for a runtime that pretends.
    pub(super) async fn prepare(&mut self, pod: &Arc<Pod>) -> Result<(), String> {
        if self.shared.config.runtime.pretends() || self.volumes_ready {
            return Ok(());
        }
        // Boxed: the workers of hollow pods would each hold room for it.
        Box::pin(self.set_up_volumes(pod)).await
    }

    /// Updates the volumes of a running pod if that is due, as it is at once for an adopted one. Returns the
    /// time of the next update.
    pub(super) async fn refresh_volumes(&mut self, pod: &Arc<Pod>) -> Option<i64> {
        if self.shared.config.runtime.pretends() || self.handle.is_gone() {
            return None;
        }
        let now = self.shared.now();
        if self.volumes_due? <= now
            && let Err(message) = Box::pin(self.set_up_volumes(pod)).await
        {
            self.shared.event(pod, Warning, "FailedMount", message);
            self.volumes_due = Some(now + REFRESH_RETRY_SECONDS * NANOS_PER_SECOND);
        }
        self.volumes_due
    }

    async fn set_up_volumes(&mut self, pod: &Arc<Pod>) -> Result<(), String> {
        let shared = self.shared.clone();
        let mut references = self.references(pod).await?;
        let now = Time::from_nanos(shared.now());
        let refreshed = self.issued.refresh(&shared.client, pod, now).await;
        let refreshed = refreshed.map_err(|error| error.to_string());
        if !self.volumes_ready {
            // Later, a source that fails has its earlier files, and the others are written.
            refreshed.clone()?;
        }
        references.issued = self.issued.current.clone();
        for volume in &pod.spec.volumes {
            let path = shared.layout.volume(pod.uid(), volume);
            let failed = |reason| setup::Error { volume: volume.name.clone(), reason }.to_string();
            if let Some(source) = volume.image.as_ref().filter(|_| !path.exists()) {
                self.provide_image(pod, &volume.name, source, &path).await.map_err(failed)?;
            }
        }
        self.write_volumes(pod, references).await?;
        let upkeep = self.set_up_external(pod).await? == Upkeep::Periodic;
        let upkeep = upkeep.then(|| shared.now() + UPKEEP_SECONDS * NANOS_PER_SECOND);
        self.volumes_ready = true;
        self.volumes_due =
            self.issued.refresh_at().map(Time::nanos).into_iter().chain(upkeep).min();
        refreshed
    }

    async fn set_up_external(&self, pod: &Pod) -> Result<Upkeep, String> {
        let mut upkeep = Upkeep::None;
        for volume in &pod.spec.volumes {
            if !volume.is_external() {
                continue;
            }
            let state = external::state(&self.shared.layout, pod.uid(), volume);
            if state == State::Ready {
                continue;
            }
            let result = external::set_up(&self.shared, pod, volume).await;
            match result.map_err(|reason| setup::Error { volume: volume.name.clone(), reason }) {
                Ok(needed) => upkeep = upkeep.max(needed),
                Err(error) if state == State::Missing => return Err(error.to_string()),
                Err(error) => {
                    // The first attempt for an adopted pod may come before its driver has registered.
                    if self.volumes_ready {
                        self.shared.event(pod, Warning, "FailedMount", error.to_string());
                    }
                    upkeep = Upkeep::Periodic;
                }
            }
        }
        Ok(upkeep)
    }

    /// Gives back the volumes of a pod that has ended. Idempotent.
    pub(super) async fn release_volumes(&mut self, pod: &Pod) -> Result<(), String> {
        let volumes = self.shared.layout.volumes(pod.uid());
        if self.shared.config.runtime.pretends() || !volumes.exists() {
            return Ok(());
        }
        self.volumes_ready = false;
        csi::tear_down(&self.shared, pod.uid()).await?;
        if pod.is_deleted() || self.handle.is_gone() {
            return Ok(()); // The pod's whole directory goes next.
        }
        blocking(move || remove_directory(&volumes).map_err(failed(&volumes))).await
    }

    async fn provide_image(
        &mut self,
        pod: &Arc<Pod>,
        name: &str,
        source: &ImageSource,
        path: &Path,
    ) -> Result<(), String> {
        let wanted = Container {
            name: name.to_owned(),
            image: source.reference.clone(),
            image_pull_policy: source.pull_policy,
            ..Container::default()
        };
        self.image(pod, &wanted).await.map_err(|refusal| refusal.waiting_reason.message)?;
        let runtime = &self.shared.config.runtime;
        if runtime.features("").image_mounts {
            // The empty directory records the pull, so that a refresh does not repeat it.
            let path = path.to_owned();
            return blocking(move || std::fs::create_dir_all(&path).map_err(failed(&path))).await;
        }
        runtime.copy_image(&source.reference, path).await.map_err(|error| error.to_string())
    }

    /// ConfigMaps and Secrets of the pod. Starts to watch them.
    pub(super) async fn references(&mut self, pod: &Pod) -> Result<env::References, String> {
        let wanted = references::referenced_by(pod);
        let shared = self.shared.clone();
        shared.references.subscribe(&mut self.subscriptions, pod.namespace(), wanted, &self.handle);
        self.subscriptions.values().await.map_err(|error| error.to_string())
    }

    async fn write_volumes(
        &self,
        pod: &Arc<Pod>,
        references: env::References,
    ) -> Result<(), String> {
        let (shared, pod) = (self.shared.clone(), pod.clone());
        let stamp = stamp(shared.now());
        let work = move || {
            let context =
                Context { pod: &pod, references: &references, allocatable: &shared.allocatable };
            // Tokens and Secrets are for the pod, not for other users of the host.
            std::fs::DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(shared.layout.pod(pod.uid()))
                .and_then(|()| std::fs::create_dir_all(shared.layout.pod_logs(&pod)))
                .map_err(|error| error.to_string())?;
            setup::set_up(&shared.layout, &context, &stamp).map_err(|error| error.to_string())
        };
        blocking(work).await
    }

    /// Removes the volumes of a deleted pod.
    pub(super) async fn unmount(&mut self, pod: &Pod) {
        if self.shared.config.runtime.pretends() {
            return;
        }
        self.volumes_ready = false;
        let (layout, uid) = (self.shared.layout.clone(), pod.uid().to_owned());
        let result = tokio::task::spawn_blocking(move || setup::tear_down(&layout, &uid)).await;
        if let Ok(Err(error)) = result {
            tracing::warn!(pod = pod.key(), %error, "pod directory not removed");
        }
    }

    /// Removes volumes and logs of a pod that is gone.
    pub(super) async fn clean_up(&mut self, pod: &Pod) {
        self.unmount(pod).await;
        if self.shared.config.runtime.pretends() {
            return;
        }
        let logs = self.shared.layout.pod_logs(pod);
        let result = tokio::task::spawn_blocking(move || setup::remove(&logs)).await;
        if let Ok(Err(error)) = result {
            tracing::warn!(pod = pod.key(), %error, "pod logs not removed");
        }
    }
}

/// Upstream's name of an atomic writer's directory, to the second.
fn stamp(now: i64) -> String {
    let time = Time::from_nanos(now).to_string();
    time.trim_end_matches('Z').replace(['-', ':', 'T'], "_")
}
