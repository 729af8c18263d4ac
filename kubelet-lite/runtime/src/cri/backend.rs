//! The [`Runtime`] trait, implemented by [`Cri`].

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use async_trait::async_trait;
use futures::StreamExt;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::connection::{Cri, TIMEOUT, found};
use super::remote;
use super::{images, messages as m, pod_cgroup};
use crate::containers::{cgroup, failed};
use runtime_contract::host::processes::PodProcesses;
use runtime_contract::{
    Connection, Container, ContainerConfig, Error, ExecOutput, Features, Image, PodsUsage, Process,
    PullAuth, Resources, Runtime, RuntimeEvent, RuntimeKind, Sandbox, SandboxConfig, Statistics,
    Stdio, Usage,
};

const LIST: &str = "list pods";
const SHUT_DOWN: &str = "shut down";
/// Seconds between the stop signal and SIGKILL at a shutdown, and pods that end at once.
const SHUTDOWN_GRACE: i64 = 1;
const AT_ONCE: usize = 16;
/// Time in which a failed removal is repeated. A call that timed out has used it up.
const REMOVAL_RETRY_TIME: Duration = Duration::from_secs(2);
const REMOVAL_PAUSE: Duration = Duration::from_millis(500);

#[async_trait]
impl Runtime for Cri {
    fn kind(&self) -> RuntimeKind {
        RuntimeKind::Cri
    }

    fn version(&self) -> String {
        self.version.clone()
    }

    fn applies_seccomp(&self) -> bool {
        true
    }

    /// Before 2.0 containerd ignores the field, unless it is configured otherwise.
    fn applies_cdi(&self) -> bool {
        !self.known().handlers.is_empty()
    }

    fn handlers(&self) -> BTreeMap<String, Features> {
        self.known().handlers.clone()
    }

    fn fault(&self) -> Option<String> {
        self.known().fault.clone()
    }

    fn dialer(&self) -> runtime_contract::Dial {
        crate::ports::dial
    }

    async fn run_pod_sandbox(&self, config: SandboxConfig) -> Result<Sandbox, Error> {
        self.run_sandbox(config).await
    }

    async fn stop_pod_sandbox(&self, id: &str) -> Result<(), Error> {
        self.end("StopPodSandbox", id).await.map_err(failed("stop pod sandbox"))
    }

    async fn remove_pod_sandbox(&self, id: &str) -> Result<(), Error> {
        self.remove_sandbox(id).await
    }

    async fn list_pod_sandboxes(&self) -> Result<Vec<Sandbox>, Error> {
        self.sandboxes(None).await.map_err(failed(LIST))
    }

    async fn create_container(
        &self,
        sandbox_id: &str,
        config: ContainerConfig,
    ) -> Result<String, Error> {
        self.create(sandbox_id, config).await
    }

    async fn start_container(&self, id: &str) -> Result<(), Error> {
        self.call("StartContainer", &id.to_owned()).await.map_err(failed("start container"))
    }

    async fn stop_container(&self, id: &str, timeout: i64) -> Result<(), Error> {
        let request = m::StopContainer { id: id.to_owned(), timeout };
        let limit = TIMEOUT + base::time::seconds(timeout);
        let stopped = self.call_within::<()>("StopContainer", &request, limit).await;
        found(stopped).map(drop).map_err(failed("stop container"))
    }

    async fn remove_container(&self, id: &str) -> Result<(), Error> {
        self.end("RemoveContainer", id).await.map_err(failed("remove container"))
    }

    async fn list_containers(&self, sandbox_id: Option<&str>) -> Result<Vec<Container>, Error> {
        self.containers(None, sandbox_id.unwrap_or_default()).await.map_err(failed(LIST))
    }

    async fn pod(&self, uid: &str) -> Result<(Vec<Sandbox>, Vec<Container>), Error> {
        tokio::try_join!(self.sandboxes(Some(uid)), self.containers(Some(uid), ""))
            .map_err(failed(LIST))
    }

    async fn exec_sync(
        &self,
        id: &str,
        command: &[String],
        timeout: Duration,
    ) -> Result<ExecOutput, Error> {
        let request = m::ExecSync {
            id: id.to_owned(),
            command: command.to_vec(),
            timeout: timeout.as_secs().max(1),
        };
        let output = self.call_within("ExecSync", &request, timeout.saturating_add(TIMEOUT)).await;
        let m::ExecOutput { stdout, stderr, exit_code } = output.map_err(failed("exec"))?;
        Ok(ExecOutput { exit_code, stdout, stderr })
    }

    async fn exec(&self, id: &str, command: Vec<String>, stdio: Stdio) -> Result<Process, Error> {
        let Stdio { stdin, stdout, stderr, tty } = stdio;
        let request = m::Exec { id: id.to_owned(), command, tty, stdin, stdout, stderr };
        let url: String = self.call("Exec", &request).await.map_err(failed("exec"))?;
        remote::process(&url, stdio).await.map_err(failed("exec"))
    }

    async fn attach(&self, id: &str, stdio: Stdio) -> Result<Process, Error> {
        let Stdio { stdin, stdout, stderr, tty } = stdio;
        let request = m::Attach { id: id.to_owned(), stdin, tty, stdout, stderr };
        let url: String = self.call("Attach", &request).await.map_err(failed("attach"))?;
        remote::process(&url, stdio).await.map_err(failed("attach"))
    }

    async fn connect(&self, sandbox_id: &str, port: u16) -> Result<Box<dyn Connection>, Error> {
        let url = self.call::<String>("PortForward", &sandbox_id.to_owned()).await;
        let url = url.map_err(failed("forward"))?;
        Ok(Box::new(remote::connection(&url, port).await.map_err(failed("forward"))?))
    }

    async fn resize(
        &self,
        sandbox_id: &str,
        pod: Resources,
        containers: BTreeMap<String, Resources>,
    ) -> Result<(), Error> {
        self.update(sandbox_id, pod, containers).await
    }

    async fn bound_pods(&self, limits: Resources) -> Result<(), Error> {
        pod_cgroup::bound_all(self, limits).await.map_err(failed("limit all pods"))
    }

    fn pods_usage(&self) -> Option<PodsUsage> {
        pod_cgroup::usage_of_all(self)
    }

    async fn processes(&self, sandbox_id: &str) -> Result<Option<PodProcesses>, Error> {
        const OPERATION: &str = "find the pod's processes";
        let details = found(self.details(sandbox_id).await).map_err(failed(OPERATION))?;
        let Some(details) = details else { return Ok(None) };
        let file = details.cgroup().and_then(|group| cgroup::freezer(&group));
        let file = file.ok_or_else(|| failed(OPERATION)("the pod has no cgroup with a freezer"))?;
        Ok(Some(PodProcesses::Freezer(file)))
    }

    fn usage(&self, id: &str) -> Option<Usage> {
        let group = self.known().sandboxes.get(id).and_then(|pod| pod.cgroup());
        match group {
            Some(group) => cgroup::usage(&group),
            None => tokio::runtime::Handle::try_current().ok()?.block_on(self.measure(id)),
        }
    }

    /// From the cgroups, as cAdvisor: CRI's own statistics have neither throttling nor traffic.
    fn statistics(&self, id: &str) -> Option<Statistics> {
        let known = self.known();
        let sandbox_id = known.containers.get(id).map_or(id, |one| one.sandbox_id.as_str());
        let (is_sandbox, pod) = (sandbox_id == id, known.sandboxes.get(sandbox_id)?.clone());
        drop(known);
        let group = pod.cgroup()?;
        if !is_sandbox {
            // Runtimes put the id into the name, and CRI-O also into that of its monitor's group.
            let is_own = |name: &String| name.contains(id) && !name.contains("conmon");
            let own = cgroup::children(&group).into_iter().find(is_own)?;
            return Some(cgroup::statistics(&format!("{group}/{own}")));
        }
        let has_network = pod.config.linux.security.namespaces.network != m::NAMESPACE_NODE;
        let interfaces = if has_network { cgroup::interfaces_in(&group) } else { Vec::new() };
        Some(Statistics { interfaces, ..cgroup::statistics(&group) })
    }

    fn metrics(&self) -> String {
        [crate::metrics::cgroups(), crate::metrics::relists()].concat()
    }

    async fn writable_layer_bytes(&self, id: &str) -> Option<u64> {
        self.stats(id).await?.pop()?.writable_layer.used_bytes
    }

    async fn image_directory(&self) -> Option<PathBuf> {
        self.image_filesystem().await.ok()?
    }

    async fn image_status(&self, image: &str) -> Result<Option<Image>, Error> {
        self.find_image(image).await
    }

    async fn pull_image(&self, image: &str, auth: Option<PullAuth>) -> Result<Image, Error> {
        self.pull(image, auth).await
    }

    async fn list_images(&self) -> Result<Vec<Image>, Error> {
        self.ask_images("ListImages", &()).await
    }

    async fn remove_image(&self, image: &str) -> Result<(), Error> {
        self.ask_images("RemoveImage", &images::request(image, None)).await.map(drop)
    }

    fn subscribe(&self) -> mpsc::Receiver<RuntimeEvent> {
        self.events.subscribe()
    }

    async fn shutdown(&self) -> Result<(), Error> {
        let end = |sandbox: m::Sandbox| async move {
            let running = self.running(&sandbox.id).await;
            let running = running
                .inspect_err(|status| tracing::warn!(%status, "a pod is killed without grace"));
            for container in running.unwrap_or_default() {
                let _ = self.stop_container(&container.id, SHUTDOWN_GRACE).await; // Killed next.
            }
            // Docker refuses a removal while the pod's own is under way.
            let deadline = Instant::now() + REMOVAL_RETRY_TIME;
            loop {
                match self.remove_sandbox(&sandbox.id).await {
                    Err(_) if Instant::now() < deadline => tokio::time::sleep(REMOVAL_PAUSE).await,
                    result => return result,
                }
            }
        };
        let sandboxes = self.list_sandboxes(None).await.map_err(failed(SHUT_DOWN))?;
        let ended = futures::stream::iter(sandboxes).map(end).buffer_unordered(AT_ONCE);
        ended.collect::<Vec<_>>().await.into_iter().collect::<Result<(), Error>>()?;
        let names = &self.config.names;
        pod_cgroup::remove(Some(names.cgroup())).await.map_err(failed(SHUT_DOWN))?;
        self.nat.iter().for_each(network::NatTable::stop);
        network::cleanup(names).await.map_err(failed(SHUT_DOWN))?;
        let file = self.config.network.as_ref().map(|network| network.file(names));
        file.map_or(Ok(()), std::fs::remove_file).map_err(failed(SHUT_DOWN))
    }
}
