//! Containers: creation, state, usage and resizing.

use std::collections::BTreeMap;

use super::connection::{Cri, found};
use super::requests::{self, IMAGE, LOG, UID_LABEL};
use super::{messages as m, pod_cgroup};
use crate::containers::{cgroup, failed};
use runtime_contract::grpc::Status;
use runtime_contract::{
    Container, ContainerConfig, ContainerState, Error, Resources, Runtime, Usage,
};

const CREATE: &str = "create container";
const RESIZE: &str = "resize";

impl Cri {
    pub(super) async fn create(
        &self,
        sandbox_id: &str,
        config: ContainerConfig,
    ) -> Result<String, Error> {
        let pod = self.details(sandbox_id).await.map_err(failed(CREATE))?;
        if let Some(field) = requests::unsupported(&config, self.features(&pod.handler)) {
            return Err(Error::Unsupported(field));
        }
        let image = self.present_image(&config.image).await?;
        let target = config.pid_target.clone();
        let mut config = requests::container(config, image, &pod.config, pod.cgroups());
        for mounted in config.mounts.iter_mut().filter_map(|mount| mount.image.as_mut()) {
            mounted.image = self.present_image(&mounted.image).await?.id;
        }
        config.labels.extend(self.selector(Some(&pod.config.metadata.uid)));
        let namespaces = &mut config.linux.security.namespaces;
        if !target.is_empty() && namespaces.pid == m::NAMESPACE_CONTAINER {
            let running = self.running(sandbox_id).await.map_err(failed(CREATE))?;
            let found = running.into_iter().find(|one| one.metadata.name == target);
            let missing = || failed(CREATE)(format!("target container {target} is not running"));
            (namespaces.pid, namespaces.target_id) =
                (m::NAMESPACE_TARGET, found.ok_or_else(missing)?.id);
        }
        let (sandbox_id, sandbox_config) = (sandbox_id.to_owned(), pod.config.clone());
        let request = m::CreateContainer { sandbox_id, config, sandbox_config };
        self.call("CreateContainer", &request).await.map_err(failed(CREATE))
    }

    /// An empty `sandbox_id` is any.
    pub(super) async fn list(
        &self,
        uid: Option<&str>,
        sandbox_id: &str,
    ) -> Result<Vec<m::Container>, Status> {
        let filter =
            m::ContainerFilter { sandbox_id: sandbox_id.to_owned(), labels: self.selector(uid) };
        Ok(self.call::<m::Containers>("ListContainers", &m::ListContainers { filter }).await?.items)
    }

    pub(super) async fn running(&self, sandbox_id: &str) -> Result<Vec<m::Container>, Status> {
        let listed = self.list(None, sandbox_id).await?;
        Ok(listed.into_iter().filter(|one| one.state == m::CONTAINER_RUNNING).collect())
    }

    /// Asks for the status of those whose state has changed.
    pub(super) async fn containers(
        &self,
        uid: Option<&str>,
        sandbox_id: &str,
    ) -> Result<Vec<Container>, Status> {
        let mut containers = Vec::new();
        for listed in self.list(uid, sandbox_id).await? {
            let known = self.known().containers.get(&listed.id).cloned();
            // The reason of an exit, such as OOMKilled, may come after the exit.
            let is_settled =
                |known: &Container| known.state == state(listed.state) && known.exit_code == 0;
            if let Some(known) = known.filter(is_settled) {
                containers.push(known);
            } else if let Some(m::ContainerStatusResponse { status }) =
                found(self.call("ContainerStatus", &listed.id).await)?
            {
                let container = describe(listed, status);
                self.known().containers.insert(container.id.clone(), container.clone());
                containers.push(container);
            }
        }
        Ok(containers)
    }

    /// Of a container, or of those in a sandbox. `None` after a failure, which is logged.
    pub(super) async fn stats(&self, id: &str) -> Option<Vec<m::Stats>> {
        let filter = match self.known().sandboxes.contains_key(id) {
            true => m::StatsFilter { sandbox_id: id.to_owned(), id: String::new() },
            false => m::StatsFilter { id: id.to_owned(), sandbox_id: String::new() },
        };
        let list = self.call::<m::StatsList>("ListContainerStats", &m::ListStats { filter }).await;
        let list = list.inspect_err(|status| tracing::warn!(id, %status, "usage not measured"));
        Some(list.ok()?.items)
    }

    pub(super) async fn measure(&self, id: &str) -> Option<Usage> {
        let stats = self.stats(id).await?;
        let sum = |read: fn(&m::Stats) -> Option<u64>| {
            stats.iter().filter_map(read).reduce(u64::saturating_add)
        };
        Some(Usage {
            cpu_nanos: sum(|one| one.cpu.nanos)?,
            nano_cores: None,
            working_set_bytes: sum(|one| one.memory.working_set_bytes)?,
            memory_bytes: sum(|one| one.memory.usage_bytes.or(one.memory.working_set_bytes))?,
            rss_bytes: sum(|one| one.memory.rss_bytes),
        })
    }

    pub(super) async fn update(
        &self,
        sandbox_id: &str,
        whole: Resources,
        containers: BTreeMap<String, Resources>,
    ) -> Result<(), Error> {
        let pod = self.details(sandbox_id).await.map_err(failed(RESIZE))?;
        let mut updates = Vec::new();
        for m::Container { id, metadata, .. } in
            self.running(sandbox_id).await.map_err(failed(RESIZE))?
        {
            let Some(wanted) = containers.get(&metadata.name) else { continue };
            cgroup::check_memory_limit(wanted, self.measure(&id).await).map_err(failed(RESIZE))?;
            updates
                .push(m::UpdateContainer { id, linux: requests::resources(wanted, pod.cgroups()) });
        }
        // A parent grows before its children, and shrinks after them.
        let _ = pod_cgroup::resize(pod.cgroup(), whole.clone()).await;
        for update in updates {
            self.call::<()>("UpdateContainerResources", &update).await.map_err(failed(RESIZE))?;
        }
        pod_cgroup::resize(pod.cgroup(), whole).await.map_err(failed(RESIZE))
    }
}

fn state(number: i32) -> ContainerState {
    match number {
        m::CONTAINER_CREATED => ContainerState::Created,
        m::CONTAINER_RUNNING => ContainerState::Running,
        m::CONTAINER_EXITED => ContainerState::Exited,
        _ => ContainerState::Unknown,
    }
}

fn describe(mut listed: m::Container, status: m::ContainerStatus) -> Container {
    Container {
        id: listed.id,
        sandbox_id: listed.sandbox_id,
        pod_uid: listed.labels.remove(UID_LABEL).unwrap_or_default(),
        name: listed.metadata.name,
        attempt: listed.metadata.attempt,
        image: listed.annotations.remove(IMAGE).unwrap_or_default(),
        log_path: listed.annotations.remove(LOG).unwrap_or_default().into(),
        image_ref: status.image_ref,
        state: state(status.state),
        created_at: status.created_at,
        started_at: status.started_at,
        finished_at: status.finished_at,
        exit_code: status.exit_code,
        signal: 0,
        reason: status.reason,
        message: status.message,
    }
}
