//! Starting one container: image, configuration, creation, start, postStart hook.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use client::EventType::{Normal, Warning};

use super::actual::{self, Actual};
use super::configure;
use super::credentials::{self, PullCredentials};
use super::report::WaitingReason;
use super::time::NANOS_PER_SECOND;
use super::types::{Container as Spec, Pod, PullPolicy};
use super::worker::Worker;
use crate::device::allocate::pre_start;
use crate::layout::Layout;
use crate::lifecycle;
use crate::runtime::host::rotation;
use crate::runtime::{ContainerConfig, ContainerState, Error, Image, Sandbox};

/// Retry interval after a configuration error: about that of upstream's pod worker.
const RETRY_SECONDS: i64 = 10;
/// Time that a pod shows `ErrImagePull` before `ImagePullBackOff`.
const PULL_ERROR_SHOWN_SECONDS: i64 = 2;

/// A failed attempt to start a container.
pub(super) struct Refusal {
    pub(super) waiting_reason: WaitingReason,
    /// Event reason and message; `None` if the event has been sent already.
    event: Option<(&'static str, String)>,
    retry_seconds: i64,
}

impl Refusal {
    fn new(reason: &'static str, message: String) -> Self {
        let event = Some(("Failed", format!("Error: {message}")));
        Self {
            waiting_reason: WaitingReason { reason, message },
            event,
            retry_seconds: RETRY_SECONDS,
        }
    }
}

impl Worker {
    /// True if the runtime has something new.
    pub(super) async fn start_container(
        &mut self,
        pod: &Arc<Pod>,
        actual: &Actual,
        name: &str,
        attempt: u32,
    ) -> bool {
        if self.retry_at.contains_key(name) {
            self.back_off_pull(pod, name);
            return false;
        }
        if self.post_start_hooks > 0 {
            return false;
        }
        let (Some(spec), Some(sandbox)) = (pod.spec.container(name), actual.ready_sandbox()) else {
            return false;
        };
        let now = self.shared.now();
        let is_restart = actual.newest(name).is_some_and(|old| old.state == ContainerState::Exited);
        match self.try_start(pod, sandbox, spec, attempt).await {
            Ok(()) => {
                if is_restart {
                    self.crashes.advance(name, now);
                }
                self.waiting_reasons.remove(name);
                true
            }
            Err(refusal) => {
                tracing::debug!(
                    pod = pod.key(),
                    container = name,
                    reason = refusal.waiting_reason.reason,
                    message = refusal.waiting_reason.message,
                    "container not started"
                );
                if let Some((reason, message)) = refusal.event {
                    self.shared.container_event(pod, name, Warning, reason, message);
                }
                // A container that was created and did not start backs off as a crashed one.
                let exists = refusal.waiting_reason.reason == "RunContainerError";
                if exists {
                    self.crashes.advance(name, now);
                } else {
                    let again =
                        self.shared.now().saturating_add(refusal.retry_seconds * NANOS_PER_SECOND);
                    self.retry_at.insert(name.to_owned(), again);
                }
                self.waiting_reasons.insert(name.to_owned(), refusal.waiting_reason);
                true // The status has changed.
            }
        }
    }

    async fn try_start(
        &mut self,
        pod: &Arc<Pod>,
        sandbox: &Sandbox,
        spec: &Spec,
        attempt: u32,
    ) -> Result<(), Refusal> {
        let runtime = self.shared.config.runtime.clone();
        let pretends = runtime.pretends();
        let config = if pretends {
            ContainerConfig {
                name: spec.name.clone(),
                is_init: actual::runs_before_others(pod, spec),
                attempt,
                image: spec.image.clone(),
                ..Default::default()
            }
        } else {
            // After a restart of the kubelet, volumes of adopted pods are not known to be ready.
            self.prepare(pod)
                .await
                .map_err(|message| Refusal::new("CreateContainerConfigError", message))?;
            let image = self.image(pod, spec).await?;
            self.configure(pod, sandbox, spec, attempt, &image).await?
        };
        let id = match runtime.create_container(&sandbox.id, config).await {
            Ok(id) => id,
            Err(error) => return Err(Refusal::new("CreateContainerError", error.to_string())),
        };
        if !pretends {
            self.shared.container_event(pod, &spec.name, Normal, "Created", "Container created");
        }
        if let Err(error) = runtime.start_container(&id).await {
            self.failed_starts.insert(id, error.to_string());
            return Err(Refusal::new("RunContainerError", error.to_string()));
        }
        let message = match pretends {
            true => "Container simulated: no process runs, and nothing answers at its address",
            false => "Container started",
        };
        self.shared.container_event(pod, &spec.name, Normal, "Started", message);
        self.post_start(pod, spec, id);
        Ok(())
    }

    /// Runs the hook beside the container. If it fails, the container is killed, as upstream.
    fn post_start(&mut self, pod: &Arc<Pod>, spec: &Spec, id: String) {
        let Some(hooks) = spec.lifecycle.as_ref().filter(|hooks| hooks.post_start.is_some()) else {
            return;
        };
        let (shared, handle, pod) = (self.shared.clone(), self.handle.clone(), pod.clone());
        let (hook, name) = (hooks.post_start.clone().unwrap_or_default(), spec.name.clone());
        let grace = pod.grace_seconds().max(super::plan::MIN_GRACE_SECONDS);
        self.post_start_hooks += 1;
        self.tasks.spawn(async move {
            if let Err(reason) = lifecycle::run(&shared, &pod, &name, &id, &hook).await {
                let message = format!("PostStartHook failed: {reason}");
                shared.container_event(&pod, &name, Warning, "FailedPostStartHook", message);
                let message = "FailedPostStartHook";
                shared.container_event(&pod, &name, Normal, "Killing", message);
                if let Err(error) = shared.config.runtime.stop_container(&id, grace).await {
                    tracing::warn!(pod = pod.key(), container = name, %error, "container not stopped");
                }
                handle.wake();
            }
            super::worker::Done::Hook
        });
    }

    /// Makes the image present, by the container's pull policy.
    pub(super) async fn image(&mut self, pod: &Arc<Pod>, spec: &Spec) -> Result<Image, Refusal> {
        let runtime = self.shared.config.runtime.clone();
        let policy = spec.pull_policy();
        let present = runtime
            .image_status(&spec.image)
            .await
            .map_err(|error| image_refusal(&spec.image, &error))?;
        let credentials = self.pull_credentials(pod, &spec.image).await;
        let is_present = present.is_some();
        let usable = present.filter(|image| {
            policy != PullPolicy::Always
                && self.shared.pull_records.allow(&spec.image, &image.id, &credentials)
        });
        match (policy, usable) {
            (_, Some(image)) => {
                let message = format!(
                    "Container image \"{}\" already present on machine and can be accessed by the pod",
                    spec.image
                );
                self.shared.container_event(pod, &spec.name, Normal, "Pulled", message);
                Ok(image)
            }
            (PullPolicy::Never, None) => {
                let fault = match is_present {
                    true => "is present, but not for this pod's credentials,",
                    false => "is not present",
                };
                let message =
                    format!("Container image \"{}\" {fault} with pull policy of Never", spec.image);
                self.shared.container_event(
                    pod,
                    &spec.name,
                    Warning,
                    "ErrImageNeverPull",
                    message.clone(),
                );
                Err(Refusal::new("ErrImageNeverPull", message))
            }
            (PullPolicy::Always | PullPolicy::IfNotPresent, None) => {
                self.pull(pod, spec, credentials).await
            }
        }
    }

    async fn pull(
        &mut self,
        pod: &Arc<Pod>,
        spec: &Spec,
        credentials: Vec<PullCredentials>,
    ) -> Result<Image, Refusal> {
        let message = format!("Pulling image \"{}\"", spec.image);
        self.shared.container_event(pod, &spec.name, Normal, "Pulling", message);
        let begun = Instant::now();
        let handle = self.handle.clone();
        // A task of its own: if the pod is deleted, the pull still ends with its record.
        let pull = tokio::spawn(credentials::pull_and_record(
            self.shared.clone(),
            pod.namespace().to_owned(),
            spec.image.clone(),
            credentials,
        ));
        let pulled = tokio::select! {
            pulled = pull => pulled.unwrap_or_else(|error| {
                Err(Error::ImagePull { image: spec.image.clone(), reason: error.to_string() })
            }),
            () = ending(&handle) => {
                let message = "the pod was deleted during the image pull".to_owned();
                let waiting_reason = WaitingReason { reason: "ErrImagePull", message };
                return Err(Refusal { waiting_reason, event: None, retry_seconds: RETRY_SECONDS });
            }
        };
        match pulled {
            Ok(image) => {
                self.pulls.forget(&spec.name);
                let took = format!("{}s", begun.elapsed().as_millis() as f64 / 1000.0);
                let message = format!(
                    "Successfully pulled image \"{}\" in {took} ({took} including waiting). Image size: {} bytes.",
                    spec.image, image.size_bytes
                );
                self.shared.container_event(pod, &spec.name, Normal, "Pulled", message);
                Ok(image)
            }
            Err(error) => {
                let message = format!("Failed to pull image \"{}\": {error}", spec.image);
                self.shared.container_event(pod, &spec.name, Warning, "Failed", message);
                self.pulls.advance(&spec.name, self.shared.now());
                let mut refusal = image_refusal(&spec.image, &error);
                refusal.retry_seconds = self.pulls.delay_seconds(&spec.name);
                Err(refusal)
            }
        }
    }

    /// While a failed pull waits, `ErrImagePull` becomes `ImagePullBackOff`.
    fn back_off_pull(&mut self, pod: &Pod, name: &str) {
        let (Some(waiting_reason), Some(again)) =
            (self.waiting_reasons.get(name), self.retry_at.get(name))
        else {
            return;
        };
        let delay = self.pulls.delay_seconds(name);
        let shown_until =
            again.saturating_sub((delay - PULL_ERROR_SHOWN_SECONDS) * NANOS_PER_SECOND);
        if waiting_reason.reason != "ErrImagePull" || self.shared.now() < shown_until {
            return;
        }
        let image = pod.spec.container(name).map_or("", |spec| spec.image.as_str());
        let back_off = format!("Back-off pulling image \"{image}\"");
        let message = format!("{back_off}: ErrImagePull: {}", waiting_reason.message);
        self.shared.container_event(pod, name, Normal, "BackOff", back_off);
        self.shared.container_event(pod, name, Warning, "Failed", "Error: ImagePullBackOff");
        self.waiting_reasons
            .insert(name.to_owned(), WaitingReason { reason: "ImagePullBackOff", message });
        self.handle.wake(); // The status has changed.
    }

    /// Time at which a shown `ErrImagePull` becomes `ImagePullBackOff`.
    pub(super) fn next_pull_turn(&self) -> Option<i64> {
        self.waiting_reasons
            .iter()
            .filter(|(_, waiting_reason)| waiting_reason.reason == "ErrImagePull")
            .filter_map(|(name, _)| {
                let delay = self.pulls.delay_seconds(name) - PULL_ERROR_SHOWN_SECONDS;
                Some(self.retry_at.get(name)?.saturating_sub(delay * NANOS_PER_SECOND))
            })
            .min()
    }

    async fn configure(
        &mut self,
        pod: &Arc<Pod>,
        sandbox: &Sandbox,
        spec: &Spec,
        attempt: u32,
        image: &Image,
    ) -> Result<ContainerConfig, Refusal> {
        let refuse = |message: String| Refusal::new("CreateContainerConfigError", message);
        let references = self.references(pod).await.map_err(refuse)?;
        Box::pin(pre_start(&self.shared, pod, &spec.name)).await.map_err(refuse)?;
        let services = match self.shared.services.list(pod.namespace()).await {
            Err(_) if pod.is_static => Vec::new(), // It may be the apiserver.
            listed => listed.map_err(|error| refuse(error.to_string()))?,
        };
        let shared = self.shared.clone();
        let (pod, sandbox, spec, image) =
            (pod.clone(), sandbox.clone(), spec.clone(), image.clone());
        let work = move || {
            configure::configure(
                &shared,
                &configure::Input {
                    pod: &pod,
                    sandbox: &sandbox,
                    spec: &spec,
                    attempt,
                    image: &image,
                    references: &references,
                    services: &services,
                },
            )
        };
        let configured = tokio::task::spawn_blocking(work).await;
        configured.unwrap_or_else(|error| Err(error.to_string())).map_err(refuse)
    }

    pub(super) async fn remove_files_of(&self, pod: &Pod, actual: &Actual, id: &str) {
        if self.shared.config.runtime.pretends() {
            return;
        }
        let Some(old) = actual.containers.iter().find(|container| container.id == id) else {
            return;
        };
        let log: PathBuf =
            self.shared.layout.pod_logs(pod).join(Layout::log(&old.name, old.attempt));
        let said = self.shared.layout.termination_log(pod.uid(), &old.name, old.attempt);
        for file in rotation::generations(&log).into_iter().chain([said]) {
            match tokio::fs::remove_file(&file).await {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    tracing::warn!(pod = pod.key(), file = %file.display(), %error, "file not removed");
                }
                Ok(()) | Err(_) => {}
            }
        }
    }
}

/// Returns once the pod is being deleted.
async fn ending(handle: &super::handle::Handle) {
    while !handle.is_ending() {
        handle.woken().await;
    }
    handle.wake(); // The worker's loop needs this wake-up too.
}

fn image_refusal(image: &str, error: &Error) -> Refusal {
    let message = error.to_string();
    match error {
        Error::InvalidImageName { reason, .. } => {
            let message = format!(
                "Failed to apply default image tag \"{image}\": couldn't parse image name \"{image}\": {reason}"
            );
            let event = Some(("InspectFailed", message.clone()));
            Refusal {
                waiting_reason: WaitingReason { reason: "InvalidImageName", message },
                event,
                retry_seconds: RETRY_SECONDS,
            }
        }
        _ => {
            let event = Some(("Failed", "Error: ErrImagePull".to_owned()));
            Refusal {
                waiting_reason: WaitingReason { reason: "ErrImagePull", message },
                event,
                retry_seconds: RETRY_SECONDS,
            }
        }
    }
}
