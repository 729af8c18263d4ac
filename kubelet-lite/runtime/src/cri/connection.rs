//! The [`Cri`] runtime: its connection, and what it knows of the server.

use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use base::order::CollectOrdered;
use base::task::BoxFuture;
use network::Names;
use prost::Message;

use super::messages as m;
use super::network::BuiltinNetwork;
use super::requests::{NODE_LABEL, UID_LABEL};
use super::sandboxes::Details;
use crate::containers::cgroup::all_pods::AllPods;
use crate::containers::failed;
use runtime_contract::events::Events;
use runtime_contract::grpc::{Client, Code, Status};
use runtime_contract::{Container, Error, Features};

/// Upstream's `runtimeRequestTimeout`.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);
/// Time for the first answer: the socket may be that of something else.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CgroupDriver {
    #[default]
    Cgroupfs,
    Systemd,
}

#[derive(Clone, Debug)]
pub struct CriConfig {
    pub runtime_socket: PathBuf,
    pub image_socket: PathBuf,
    /// For a runtime that does not tell its own.
    pub cgroup_driver: CgroupDriver,
    pub names: Names,
    pub pod_cidr: String,
    /// `None` leaves the network to the CNI configuration that the runtime has.
    pub network: Option<BuiltinNetwork>,
}

pub struct Cri {
    pub(super) config: CriConfig,
    pub(super) version: String,
    pub(super) images: Client,
    pub(super) events: Events,
    /// That of the built-in network.
    pub(super) nat: Option<network::NatTable>,
    /// With the driver `cgroupfs`.
    pub(super) pods_cgroup: Arc<AllPods>,
    runtime: Client,
    known: Mutex<Known>,
}

/// Answers of the server. The relist drops those about pods that are gone.
#[derive(Default)]
pub(super) struct Known {
    pub handlers: BTreeMap<String, Features>,
    pub fault: Option<String>,
    pub sandboxes: HashMap<String, Arc<Details>>,
    pub containers: HashMap<String, Container>,
}

impl Cri {
    pub fn connect(config: CriConfig) -> BoxFuture<'static, Result<Arc<Self>, Error>> {
        Box::pin(async move {
            let mut cri = Self {
                runtime: Client::new(&config.runtime_socket),
                images: Client::new(&config.image_socket),
                version: String::new(),
                events: Events::default(),
                nat: None,
                pods_cgroup: Arc::new(AllPods::new(format!("/{}", config.names.cgroup()), [])),
                known: Mutex::default(),
                config,
            };
            cri.greet().await.map_err(failed("no CRI v1 runtime answers"))?;
            if let Some(network) = &cri.config.network {
                let installed = network.install(&cri.config.names);
                cri.nat = Some(installed.map_err(failed("install the pod network"))?);
            }
            let cri = Arc::new(cri);
            base::task::spawn(super::relist::run(Arc::downgrade(&cri))); // Ends with the runtime.
            Ok(cri)
        })
    }

    async fn greet(&mut self) -> Result<(), Status> {
        let version: m::Version = self.call_within("Version", &(), CONNECT_TIMEOUT).await?;
        let number = version.runtime_version.trim_start_matches('v');
        self.version = format!("{}://{number}", version.runtime_name);
        match self.call("RuntimeConfig", &()).await.map(|all: m::RuntimeConfig| all.cgroup_driver) {
            Ok(Some(m::DRIVER_SYSTEMD)) => self.config.cgroup_driver = CgroupDriver::Systemd,
            Ok(Some(_)) => self.config.cgroup_driver = CgroupDriver::Cgroupfs,
            Ok(None) | Err(Status { code: Code::Unimplemented, .. }) => {}
            Err(status) => return Err(status),
        }
        if self.config.network.is_none() {
            let config = Some(m::NetworkConfig { pod_cidr: Some(self.config.pod_cidr.clone()) });
            self.call::<()>("UpdateRuntimeConfig", &m::UpdateRuntimeConfig { config }).await?;
        }
        self.image_filesystem().await?;
        self.refresh_status().await.map(drop)
    }

    /// Reads the features of handlers. Fails if the runtime is not ready; returns the reason if only its
    /// network is not.
    pub(super) async fn refresh_status(&self) -> Result<Option<String>, Status> {
        let status: m::Status = self.call("Status", &()).await?;
        let common = status.features.unwrap_or_default();
        let features = |own: m::HandlerFeatures| Features {
            user_namespaces: own.user_namespaces,
            recursive_readonly: own.recursive_read_only_mounts,
            strict_groups: common.supplemental_groups_policy,
            mount_options: common.mount_options,
            image_mounts: mounts_images(&self.version),
        };
        let handlers = status.handlers.into_iter();
        self.known().handlers = handlers
            .map(|one| (one.name, features(one.features.unwrap_or_default())))
            .collect_map();
        let conditions = status.status.unwrap_or_default().conditions;
        let unmet = |kind: &str| {
            let found = conditions.iter().find(|one| one.kind == kind && !one.status);
            found.map(|condition| condition.message.clone())
        };
        match unmet("RuntimeReady") {
            Some(message) => Err(Status::new(Code::Unavailable, message)),
            None => Ok(unmet("NetworkReady")),
        }
    }

    pub(super) async fn call<R: Message + Default>(
        &self,
        method: &str,
        request: &impl Message,
    ) -> Result<R, Status> {
        self.call_within(method, request, TIMEOUT).await
    }

    pub(super) async fn call_within<R: Message + Default>(
        &self,
        method: &str,
        request: &impl Message,
        timeout: Duration,
    ) -> Result<R, Status> {
        self.runtime.unary(&format!("/runtime.v1.RuntimeService/{method}"), request, timeout).await
    }

    /// Stops or removes something that may be gone already.
    pub(super) async fn end(&self, method: &str, id: &str) -> Result<(), Status> {
        found(self.call::<()>(method, &id.to_owned()).await).map(drop)
    }

    /// Labels of this node's pods, or of one of them.
    pub(super) fn selector(&self, uid: Option<&str>) -> m::Map {
        let pairs = [(NODE_LABEL, Some(self.config.names.tag())), (UID_LABEL, uid)];
        pairs.into_iter().filter_map(|(key, value)| Some((key.into(), value?.into()))).collect_map()
    }

    pub(super) fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// True if the runtime of this `name://version` mounts images and their subpaths. CRI does not tell, and
/// older ones would mount an empty directory.
fn mounts_images(version: &str) -> bool {
    let Some((name, number)) = version.split_once("://") else { return false };
    let mut parts = number.split('.').map(|part| part.parse::<u32>().unwrap_or_default());
    let release = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    matches!((name, release), ("containerd", (2, 2..) | (3.., _)) | ("cri-o", (1, 33..) | (2.., _)))
}

/// `None` for an object that is gone.
pub(super) fn found<T>(result: Result<T, Status>) -> Result<Option<T>, Status> {
    match result {
        Err(Status { code: Code::NotFound, .. }) => Ok(None),
        other => other.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recent_runtimes_mount_images() {
        for (version, expected) in [
            ("containerd://1.6.20~ds1", false),
            ("containerd://2.1.4", false),
            ("containerd://2.4.2+unknown", true),
            ("cri-o://1.32.1", false),
            ("cri-o://1.37.0", true),
            ("docker://28.2.2", false),
            ("", false),
        ] {
            assert_eq!(mounts_images(version), expected, "{version}");
        }
    }
}
