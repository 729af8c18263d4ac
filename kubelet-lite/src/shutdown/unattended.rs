//! The stop of a pod that has no worker: its node's process has ended, or has not reached the API since its start.
//!
//! Each worker leaves the part of the spec that this needs in the pod's directory, where upstream uses annotations
//! of containers. A pod without that file has the default grace period and no hooks.

use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Instant;

use base::file::{self, Survives};
use base::order::CollectOrdered;
use futures::future::join_all;
use serde::{Deserialize, Serialize};

use crate::checkpoint::{self, blocking};
use crate::layout::Layout;
use crate::lifecycle;
use crate::pod::actual;
use crate::pod::plan::MIN_GRACE_SECONDS;
use crate::pod::types::{Container as Spec, DEFAULT_GRACE_SECONDS, HttpGetAction, Pod};
use crate::pod::worker::{is_task, seconds_until};
use crate::probe::handler::Target;
use crate::runtime::{self, Container, Runtime, Sandbox};

#[derive(Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct StopRecord {
    grace_seconds: Option<i64>,
    pub is_critical: bool,
    is_task: bool,
    /// In the order of their start.
    sidecars: Vec<String>,
    /// By the container's name.
    pre_stop: BTreeMap<String, Hook>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
enum Hook {
    Exec(Vec<String>),
    HttpGet { action: HttpGetAction, ports: Vec<(String, i32)> },
    Sleep(i64),
}

impl Hook {
    fn from_spec(spec: &Spec) -> Option<Self> {
        let handler = spec.lifecycle.as_ref()?.pre_stop.clone()?;
        if let Some(action) = handler.http_get {
            let ports = spec.ports.iter().map(|port| (port.name.clone(), port.container_port));
            return Some(Self::HttpGet { action, ports: ports.collect() });
        }
        let sleep = handler.sleep.map(|sleep| Self::Sleep(sleep.seconds));
        sleep.or(handler.exec.map(|exec| Self::Exec(exec.command)))
    }
}

impl StopRecord {
    pub async fn write(layout: &Layout, pod: &Pod) -> io::Result<()> {
        let hook = |spec: &Spec| Some((spec.name.clone(), Hook::from_spec(spec)?));
        let sidecars = pod.spec.init_containers.iter().filter(|spec| actual::is_sidecar(spec));
        let bytes = serde_json::to_vec(&Self {
            grace_seconds: pod.spec.termination_grace_period_seconds,
            is_critical: pod.is_critical(),
            is_task: is_task(pod),
            sidecars: sidecars.map(|spec| spec.name.clone()).collect(),
            pre_stop: pod.spec.all_containers().filter_map(hook).collect_map(),
        })?;
        let path = layout.stop_record(pod.uid());
        // Containers do not outlive the host, so the file need not.
        blocking(move || file::replace(&path, &bytes, file::PRIVATE, Survives::ProcessCrash)).await
    }

    pub(super) async fn read(layout: &Layout, uid: &str) -> Self {
        let path = layout.stop_record(uid);
        let record = blocking(move || checkpoint::read::<Self>(&path)).await;
        let record =
            record.inspect_err(|error| tracing::warn!(%error, "a pod's hooks are unknown"));
        record.ok().flatten().unwrap_or_default()
    }

    pub(super) fn grace_seconds(&self) -> i64 {
        self.grace_seconds.unwrap_or(DEFAULT_GRACE_SECONDS)
    }
}

pub(super) struct Unattended {
    pub runtime: Arc<dyn Runtime>,
    pub layout: Layout,
    pub sandbox: Sandbox,
    pub record: StopRecord,
    /// End of the grace period, which all containers share.
    pub deadline: Instant,
}

impl Unattended {
    pub async fn stop(self) {
        if let Err(error) = self.stop_containers().await {
            tracing::warn!(pod = self.sandbox.name, %error, "the pod cannot be stopped in order");
        }
    }

    /// Sidecars come after the other containers, from the last to the first.
    async fn stop_containers(&self) -> Result<(), runtime::Error> {
        let containers = self.runtime.list_containers(Some(&self.sandbox.id)).await?;
        let running = containers.into_iter().filter(actual::is_alive);
        let (sidecars, others): (Vec<_>, Vec<_>) =
            running.partition(|one| self.record.sidecars.contains(&one.name));
        if self.record.is_task && !others.is_empty() {
            self.mark_interrupted().await;
        }
        for stopped in join_all(others.iter().map(|one| self.stop_container(one))).await {
            stopped?;
        }
        for name in self.record.sidecars.iter().rev() {
            if let Some(sidecar) = sidecars.iter().find(|one| one.name == *name) {
                self.stop_container(sidecar).await?;
            }
        }
        Ok(())
    }

    /// A task must not count as done if it answers its signal with the exit code 0.
    async fn mark_interrupted(&self) {
        let path = self.layout.shutdown_record(&self.sandbox.uid);
        let mark = move || file::replace(&path, b"", file::PRIVATE, Survives::PowerLoss);
        if let Err(error) = blocking(mark).await {
            tracing::warn!(pod = self.sandbox.name, %error, "interruption not recorded");
        }
    }

    async fn stop_container(&self, container: &Container) -> Result<(), runtime::Error> {
        if let Some(hook) = self.record.pre_stop.get(&container.name) {
            let timeout = base::time::seconds(seconds_until(self.deadline).max(1));
            let outcome = tokio::time::timeout(timeout, self.run(hook, &container.id)).await;
            if let Err(reason) = outcome.unwrap_or_else(|elapsed| Err(elapsed.to_string())) {
                tracing::warn!(pod = self.sandbox.name, "PreStopHook failed: {reason}");
            }
        }
        let left = seconds_until(self.deadline).max(MIN_GRACE_SECONDS);
        self.runtime.stop_container(&container.id, left).await
    }

    async fn run(&self, hook: &Hook, id: &str) -> Result<(), String> {
        match hook {
            Hook::Exec(command) => lifecycle::exec(&*self.runtime, id, command).await,
            Hook::HttpGet { action, ports } => {
                let own = self.sandbox.ips.first().cloned();
                let target = Target {
                    container_id: id.to_owned(),
                    // A pod without an address is on the host's network.
                    ip: own.unwrap_or_else(|| Ipv4Addr::LOCALHOST.to_string()),
                    dial: self.runtime.dialer(),
                    ports: ports.clone(),
                };
                lifecycle::http_get(&target, action).await.map(drop)
            }
            Hook::Sleep(seconds) => {
                tokio::time::sleep(base::time::seconds(*seconds)).await;
                Ok(())
            }
        }
    }
}
