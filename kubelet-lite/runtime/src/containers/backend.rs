//! The [`Runtime`] trait, implemented by [`Containers`].

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use async_trait::async_trait;
use base::order::CollectOrdered;
use tokio::sync::mpsc;

use super::cgroup;
use super::protocol::Request;
use super::sandbox::remove_tree;
use super::state::{Containers, blocking, failed};
use crate::image::{self, Credentials, HELLO_REFERENCE, ImageRecord, Reference, Store};
use runtime_contract::host::processes::{PodProcesses, Status};
use runtime_contract::{
    Connection, Container, ContainerConfig, Error, ExecOutput, Features, Image, PodsUsage, Process,
    PullAuth, Resources, Runtime, RuntimeEvent, RuntimeKind, Sandbox, SandboxConfig, Statistics,
    Stdio, Usage,
};

#[async_trait]
impl Runtime for Containers {
    fn kind(&self) -> RuntimeKind {
        RuntimeKind::Containers
    }

    fn version(&self) -> String {
        format!("coracle://{}", env!("CARGO_PKG_VERSION"))
    }

    fn applies_seccomp(&self) -> bool {
        true
    }

    fn handlers(&self) -> BTreeMap<String, Features> {
        let available = self.config.handlers.available();
        available.into_iter().map(|name| (name.to_owned(), self.features(name))).collect_map()
    }

    /// A handler that cannot run is refused later, with a better reason than a missing feature.
    fn features(&self, handler: &str) -> Features {
        let program = self.config.handlers.program(handler).unwrap_or_default();
        let is_native = !program.as_deref().is_some_and(super::handler::is_gvisor);
        Features {
            user_namespaces: is_native && self.rootless.is_none(),
            recursive_readonly: is_native,
            strict_groups: true,
            mount_options: true,
            image_mounts: false,
        }
    }

    fn inspector(&self) -> Option<&dyn runtime_contract::Inspector> {
        Some(self)
    }

    fn unenforced_limits(&self) -> &'static [&'static str] {
        self.rootless.as_ref().map_or(&[], |rootless| rootless.unenforced_limits())
    }

    fn network_warnings(&self, sandbox_id: &str) -> Vec<String> {
        let Ok(pod) = self.find_pod(sandbox_id) else { return Vec::new() };
        pod.state().record.network.iter().flat_map(|network| network.warnings.clone()).collect()
    }

    fn dialer(&self) -> runtime_contract::Dial {
        crate::ports::dial
    }

    async fn run_pod_sandbox(&self, config: SandboxConfig) -> Result<Sandbox, Error> {
        self.run_sandbox(config).await
    }

    async fn stop_pod_sandbox(&self, id: &str) -> Result<(), Error> {
        self.stop_sandbox(id).await
    }

    async fn remove_pod_sandbox(&self, id: &str) -> Result<(), Error> {
        self.remove_sandbox(id).await
    }

    async fn list_pod_sandboxes(&self) -> Result<Vec<Sandbox>, Error> {
        Ok(self.all_pods().iter().map(|pod| pod.state().sandbox()).collect())
    }

    async fn create_container(
        &self,
        sandbox_id: &str,
        config: ContainerConfig,
    ) -> Result<String, Error> {
        self.create(sandbox_id, config).await
    }

    async fn start_container(&self, id: &str) -> Result<(), Error> {
        self.start(id).await
    }

    async fn stop_container(&self, id: &str, timeout_seconds: i64) -> Result<(), Error> {
        let grace = base::time::seconds(timeout_seconds);
        self.stop(id, grace).await
    }

    async fn remove_container(&self, id: &str) -> Result<(), Error> {
        self.remove(id).await
    }

    async fn list_containers(&self, sandbox_id: Option<&str>) -> Result<Vec<Container>, Error> {
        let mut containers = vec![];
        for pod in self.all_pods() {
            let state = pod.state();
            if sandbox_id.is_none_or(|id| state.record.id == id) {
                containers.extend(state.containers());
            }
        }
        Ok(containers)
    }

    async fn pod(&self, uid: &str) -> Result<(Vec<Sandbox>, Vec<Container>), Error> {
        let (mut sandboxes, mut containers) = (vec![], vec![]);
        for pod in self.all_pods() {
            let state = pod.state();
            if state.record.uid == uid {
                sandboxes.push(state.sandbox());
                containers.extend(state.containers());
            }
        }
        Ok((sandboxes, containers))
    }

    async fn exec_sync(
        &self,
        id: &str,
        command: &[String],
        timeout: Duration,
    ) -> Result<ExecOutput, Error> {
        self.run_in_container(id, command, timeout).await
    }

    async fn exec(&self, id: &str, command: Vec<String>, stdio: Stdio) -> Result<Process, Error> {
        self.spawn(id, command, stdio).await
    }

    async fn attach(&self, id: &str, stdio: Stdio) -> Result<Process, Error> {
        self.follow(id, stdio).await
    }

    async fn connect(&self, sandbox_id: &str, port: u16) -> Result<Box<dyn Connection>, Error> {
        Ok(Box::new(self.dial(sandbox_id, port).await?))
    }

    async fn resize(
        &self,
        sandbox_id: &str,
        pod: Resources,
        containers: BTreeMap<String, Resources>,
    ) -> Result<(), Error> {
        if !self.has_cgroups() {
            return Ok(());
        }
        let sandbox = self.find_pod(sandbox_id)?;
        blocking("resize", move || {
            let state = sandbox.state();
            let group = state.record.cgroup.clone();
            // Exited containers too: on v1 no group may have more processor time than its parent.
            let records = state.containers.values().map(|entry| &entry.record);
            let children: Vec<_> = records
                .filter_map(|record| Some((record.cgroup.clone(), containers.get(&record.name)?)))
                .collect();
            drop(state);
            cgroup::resize(&group, &pod, &children).map_err(failed("resize"))
        })
        .await
    }

    async fn bound_pods(&self, limits: Resources) -> Result<(), Error> {
        const BOUND: &str = "limit all pods";
        if !self.has_cgroups() {
            return Ok(());
        }
        let (group, scope) = (self.pods_cgroup.clone(), self.scope.clone());
        blocking(BOUND, move || {
            let shares = limits.cpu_shares;
            group.bound(limits).map_err(failed(BOUND))?;
            match scope.filter(|scope| scope.has_processes()).zip(shares) {
                Some((scope, shares)) => scope.set_cpu_shares(shares).map_err(failed(BOUND)),
                None => Ok(()),
            }
        })
        .await
    }

    fn pods_usage(&self) -> Option<PodsUsage> {
        self.pods_cgroup.usage()
    }

    async fn writable_layer_bytes(&self, id: &str) -> Option<u64> {
        let pod = self.find_container(id).ok()?;
        // The container can write these two files of its sandbox as well.
        let (resolver, hostname) = (pod.directory.resolv_conf(), pod.directory.hostname());
        let (own, copied) =
            (pod.directory.container(id), pod.state().containers.get(id)?.record.copied_bytes);
        let written = [own.upper(), own.volumes(), resolver, hostname];
        let measure = move || {
            let sizes = written.iter().map(|path| runtime_contract::host::disk::usage(path));
            sizes.sum::<u64>().saturating_sub(copied)
        };
        base::task::spawn_blocking(measure).await.ok()
    }

    fn node_cgroup_usage(&self) -> Option<Usage> {
        cgroup::nest::usage()
    }

    async fn processes(&self, sandbox_id: &str) -> Result<Option<PodProcesses>, Error> {
        let Ok(pod) = self.find_pod(sandbox_id) else { return Ok(None) };
        let (shim, pause) = {
            let state = pod.state();
            if let Some(file) = cgroup::freezer(&state.record.cgroup).filter(|_| self.has_cgroups())
            {
                return Ok(Some(PodProcesses::Freezer(file)));
            }
            (state.shim.clone(), state.pause)
        };
        let Some(shim) = shim else { return Ok(None) };
        let Some(status) = pause.and_then(Status::of_process) else { return Ok(None) };
        // Only while the shim lives is it the parent. Afterwards that is a process of the host.
        shim.call(Request::List).await.map_err(failed("find the pod's processes"))?;
        Ok(Some(PodProcesses::Tree(status.parent)))
    }

    fn usage(&self, id: &str) -> Option<Usage> {
        let group = match self.find_pod(id) {
            Ok(pod) => pod.state().record.cgroup.clone(),
            Err(_) => {
                self.find_container(id).ok()?.state().containers.get(id)?.record.cgroup.clone()
            }
        };
        cgroup::usage(&group)
    }

    fn statistics(&self, id: &str) -> Option<Statistics> {
        let Ok(pod) = self.find_pod(id) else {
            let group =
                self.find_container(id).ok()?.state().containers.get(id)?.record.cgroup.clone();
            return Some(cgroup::statistics(&group));
        };
        let state = pod.state();
        let group = state.record.cgroup.clone();
        let pause = state.pause.filter(|_| state.record.network.is_some());
        drop(state);
        let interfaces = pause.map(cgroup::interfaces_of).unwrap_or_default();
        Some(Statistics { interfaces, ..cgroup::statistics(&group) })
    }

    fn metrics(&self) -> String {
        crate::metrics::cgroups()
    }

    async fn copy_image(&self, image: &str, target: &Path) -> Result<(), Error> {
        const COPY: &str = "copy image";
        let record = self.find_image(image).await?;
        let record = record.ok_or_else(|| Error::ImageNotFound { image: image.to_owned() })?;
        let (store, target) = (self.store.clone(), target.to_owned());
        blocking(COPY, move || {
            let partial = target.with_extension("partial");
            remove_tree(&partial)?;
            std::fs::create_dir_all(&partial).map_err(failed(COPY))?;
            let copied = store.copy_tree(&record, &partial).map_err(failed(COPY)).and_then(|()| {
                let synced = image::sync_tree(&partial);
                synced.and_then(|()| std::fs::rename(&partial, target)).map_err(failed(COPY))
            });
            if copied.is_err() {
                let _ = remove_tree(&partial); // The first error is the one to report.
            }
            copied
        })
        .await
    }

    async fn image_status(&self, image: &str) -> Result<Option<Image>, Error> {
        let Some(record) = self.find_image(image).await? else {
            return Ok(None);
        };
        let store = self.store.clone();
        blocking("look up image", move || describe(&store, record).map(Some)).await
    }

    async fn image_stamp(&self, image: &str) -> Option<String> {
        let (store, image) = (self.store.clone(), image.to_owned());
        base::task::spawn_blocking(move || store.stamp(&image).ok()).await.ok()?
    }

    async fn pull_image(&self, name: &str, auth: Option<PullAuth>) -> Result<Image, Error> {
        let reference = Reference::parse(name).map_err(|error| Error::InvalidImageName {
            image: name.to_owned(),
            reason: error.to_string(),
        })?;
        if reference.to_string() == HELLO_REFERENCE {
            let built_in = self.image_status(name).await?;
            return built_in.ok_or_else(|| pull_failed(name, "the built-in image is missing"));
        }
        let (store, registries) = (self.store.clone(), self.config.registries.clone());
        let credentials =
            auth.map(|auth| Credentials { username: auth.username, password: auth.password });
        // Downloads are written, hashed and unpacked by blocking code, hence the blocking thread.
        let handle = tokio::runtime::Handle::current();
        let stopping = self.stopping.clone();
        let work = move || -> Result<Option<Image>, image::Error> {
            let pull = image::pull(&store, &registries, &reference, credentials);
            let Some(record) = handle.block_on(stopping.run_until_cancelled(pull)) else {
                return Ok(None);
            };
            let record = record?;
            describe(&store, record).map(Some).map_err(|error| image::Error::InvalidDocument {
                what: reference.to_string(),
                reason: error.to_string(),
            })
        };
        match base::task::spawn_blocking(work).await {
            Ok(Ok(Some(image))) => Ok(image),
            Ok(Ok(None)) => Err(pull_failed(name, "the node is stopping")),
            Ok(Err(error)) if error.depends_on_credentials() => {
                Err(Error::ImageAccess { image: name.to_owned(), reason: error.to_string() })
            }
            Ok(Err(error)) => Err(pull_failed(name, error)),
            Err(error) => Err(pull_failed(name, error)),
        }
    }

    async fn list_images(&self) -> Result<Vec<Image>, Error> {
        let store = self.store.clone();
        blocking("list images", move || {
            let records = store.list().map_err(failed("list images"))?;
            // A damaged image must not hide the others, and can be collected itself.
            let listed = |record| {
                // A kubelet knows only of its own pods when it collects images. In doubt, an image is held.
                let is_held = store.is_held_by_another_node(&record).unwrap_or(true);
                let image = with_config(&store.config(&record).unwrap_or_default(), record);
                Image { pinned: image.pinned || is_held, ..image }
            };
            Ok(records.into_iter().map(listed).collect())
        })
        .await
    }

    async fn remove_image(&self, image: &str) -> Result<(), Error> {
        let (store, image) = (self.store.clone(), image.to_owned());
        blocking("remove image", move || match store.remove(&image) {
            Ok(_) | Err(image::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(failed("remove image")(error)),
        })
        .await
    }

    fn subscribe(&self) -> mpsc::Receiver<RuntimeEvent> {
        self.events.subscribe()
    }

    async fn shutdown(&self) -> Result<(), Error> {
        self.stopping.cancel();
        self.nat.stop();
        self.close().await
    }
}

fn pull_failed(image: &str, reason: impl std::fmt::Display) -> Error {
    Error::ImagePull { image: image.to_owned(), reason: reason.to_string() }
}

fn describe(store: &Store, record: ImageRecord) -> Result<Image, Error> {
    Ok(with_config(&store.config(&record).map_err(failed("read image"))?, record))
}

fn with_config(config: &image::ImageConfig, record: ImageRecord) -> Image {
    let user = config.user.split(':').next().unwrap_or("");
    let uid = user.parse().ok();
    Image {
        pinned: record.references.iter().any(|name| name == HELLO_REFERENCE),
        is_imported: !record.is_pulled,
        is_users_own: record.is_imported,
        id: record.id,
        tags: record.references,
        digests: record.digests,
        size_bytes: record.size_bytes,
        username: (uid.is_none() && !user.is_empty()).then(|| user.to_owned()),
        uid,
    }
}
