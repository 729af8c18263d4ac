//! Test runtime that records container configurations and runs no processes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use kubelet_lite::hollow::Hollow;
use kubelet_lite::pod::plan::MIN_GRACE_SECONDS;
use kubelet_lite::runtime::{
    Container, ContainerConfig, DnsConfig, Error, Image, PodsUsage, PullAuth, Resources, Runtime,
    RuntimeEvent, RuntimeKind, Sandbox, SandboxConfig,
};
use tokio::sync::mpsc;

pub struct Recorder {
    hollow: Hollow,
    configs: Mutex<BTreeMap<String, ContainerConfig>>,
    /// The resolver of the last sandbox.
    pub dns: Mutex<DnsConfig>,
    /// Images called `private…` that were pulled with the password `right`.
    pulled: Mutex<BTreeSet<String>>,
    /// Locked by a test to make pulls wait.
    pub registry: tokio::sync::Mutex<()>,
    /// The first sandbox panics if it is that of a pod called `panics`.
    has_had_sandbox: AtomicBool,
    /// Of the last sandbox.
    pub pids_limit: Mutex<Option<u64>>,
    /// The limits of all pods together, and the use that is reported for them.
    pub bounds: Mutex<Option<Resources>>,
    pub pods_usage: Mutex<Option<PodsUsage>>,
}

impl Recorder {
    pub fn new() -> Self {
        let hollow = Hollow::new(Ipv4Addr::new(10, 78, 0, 0), 16);
        Self {
            hollow,
            configs: Mutex::default(),
            dns: Mutex::default(),
            pulled: Mutex::default(),
            registry: tokio::sync::Mutex::default(),
            has_had_sandbox: false.into(),
            pids_limit: Mutex::default(),
            bounds: Mutex::default(),
            pods_usage: Mutex::default(),
        }
    }

    /// The last configuration of a container, by its name.
    pub fn config(&self, name: &str) -> ContainerConfig {
        let configs = self.configs.lock().expect("not poisoned");
        configs.get(name).expect("the container was created").clone()
    }
}

#[async_trait]
impl Runtime for Recorder {
    fn kind(&self) -> RuntimeKind {
        RuntimeKind::Containers
    }

    fn version(&self) -> String {
        "recorder://1".to_owned()
    }

    async fn run_pod_sandbox(&self, config: SandboxConfig) -> Result<Sandbox, Error> {
        let is_first = !self.has_had_sandbox.swap(true, Ordering::Relaxed);
        assert!(!is_first || config.name != "panics", "a fault that the test has asked for");
        *self.pids_limit.lock().expect("not poisoned") = config.pids_limit;
        self.dns.lock().expect("not poisoned").clone_from(&config.dns);
        self.hollow.run_pod_sandbox(config).await
    }

    async fn bound_pods(&self, limits: Resources) -> Result<(), Error> {
        *self.bounds.lock().expect("not poisoned") = Some(limits);
        Ok(())
    }

    fn pods_usage(&self) -> Option<PodsUsage> {
        *self.pods_usage.lock().expect("not poisoned")
    }

    async fn stop_pod_sandbox(&self, id: &str) -> Result<(), Error> {
        self.hollow.stop_pod_sandbox(id).await
    }

    async fn remove_pod_sandbox(&self, id: &str) -> Result<(), Error> {
        self.hollow.remove_pod_sandbox(id).await
    }

    async fn list_pod_sandboxes(&self) -> Result<Vec<Sandbox>, Error> {
        self.hollow.list_pod_sandboxes().await
    }

    async fn create_container(
        &self,
        sandbox: &str,
        config: ContainerConfig,
    ) -> Result<String, Error> {
        self.configs.lock().expect("not poisoned").insert(config.name.clone(), config.clone());
        self.hollow.create_container(sandbox, config).await
    }

    async fn start_container(&self, id: &str) -> Result<(), Error> {
        self.hollow.start_container(id).await
    }

    /// A container called `stubborn` outlasts every grace period but the shortest.
    async fn stop_container(&self, id: &str, seconds: i64) -> Result<(), Error> {
        if id.contains("stubborn") && seconds > MIN_GRACE_SECONDS {
            std::future::pending::<()>().await;
        }
        self.hollow.stop_container(id, seconds).await
    }

    async fn remove_container(&self, id: &str) -> Result<(), Error> {
        self.hollow.remove_container(id).await
    }

    async fn list_containers(&self, sandbox: Option<&str>) -> Result<Vec<Container>, Error> {
        self.hollow.list_containers(sandbox).await
    }

    async fn image_status(&self, image: &str) -> Result<Option<Image>, Error> {
        let is_pulled = self.pulled.lock().expect("not poisoned").contains(image);
        match image.starts_with("missing") || image.starts_with("private") && !is_pulled {
            true => Ok(None),
            false => self.hollow.image_status(image).await,
        }
    }

    async fn pull_image(&self, image: &str, auth: Option<PullAuth>) -> Result<Image, Error> {
        let image = image.to_owned();
        drop(self.registry.lock().await);
        if image.starts_with("missing-for-ever") {
            std::future::pending::<()>().await;
        }
        if !image.starts_with("private") {
            return Err(Error::ImagePull { image, reason: "no route to registry".to_owned() });
        }
        if auth.is_none_or(|auth| auth.password != "right") {
            return Err(Error::ImageAccess { image, reason: "access denied".to_owned() });
        }
        self.pulled.lock().expect("not poisoned").insert(image.clone());
        self.hollow.pull_image(&image, None).await
    }

    async fn list_images(&self) -> Result<Vec<Image>, Error> {
        Ok(Vec::new())
    }

    async fn remove_image(&self, _: &str) -> Result<(), Error> {
        Ok(())
    }

    fn subscribe(&self) -> mpsc::Receiver<RuntimeEvent> {
        self.hollow.subscribe()
    }

    async fn shutdown(&self) -> Result<(), Error> {
        self.hollow.shutdown().await
    }
}
