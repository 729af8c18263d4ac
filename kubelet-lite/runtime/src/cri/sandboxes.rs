//! Sandboxes.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost::Message;

use super::connection::{Cri, TIMEOUT, found};
use super::messages as m;
use super::requests::{self, Cgroups};
use super::{pod_cgroup, slice};
use crate::containers::{cgroup, failed};
use runtime_contract::grpc::{Code, Status};
use runtime_contract::{Error, Sandbox, SandboxConfig, SandboxState};

const CREATE: &str = "create pod sandbox";
const REMOVE: &str = "remove pod sandbox";
/// Annotation with the configuration, which the creation of each container has to repeat.
const CONFIG: &str = "dev.coracle.config";

/// Facts about a sandbox that do not change.
pub(super) struct Details {
    pub config: m::SandboxConfig,
    pub handler: String,
    ips: Vec<String>,
}

impl Details {
    /// The pod's own cgroup, if it has one.
    pub fn cgroup(&self) -> Option<String> {
        Some(self.config.linux.cgroup_parent.clone()).filter(|parent| parent.starts_with('/'))
    }

    pub fn cgroups(&self) -> Cgroups {
        let counts_swap = cgroup::counts_swap(&self.config.linux.cgroup_parent);
        Cgroups { unified: cgroup::is_unified(), counts_swap }
    }
}

impl Cri {
    pub(super) async fn run_sandbox(&self, config: SandboxConfig) -> Result<Sandbox, Error> {
        let ports = crate::ports::host_ports(&config).map_err(failed(CREATE))?;
        // cri-dockerd would start a sandbox that it can neither connect nor stop.
        if !config.host_network
            && let Some(reason) = self.refresh_status().await.map_err(failed(CREATE))?
        {
            return Err(failed(CREATE)(format!("network is not ready: {reason}")));
        }
        let group = pod_cgroup::create(self, &config).await.map_err(failed(CREATE))?;
        let parent = group.clone().unwrap_or_else(|| slice::PARENT.to_owned());
        let mut sent = requests::sandbox(&config, &ports, parent);
        let saved = STANDARD.encode(sent.encode_to_vec());
        (sent.labels, sent.annotations) = (config.labels, config.annotations);
        sent.annotations.insert(CONFIG.to_owned(), saved);
        sent.labels.insert("io.kubernetes.pod.name".to_owned(), config.name);
        sent.labels.insert("io.kubernetes.pod.namespace".to_owned(), config.namespace);
        sent.labels.extend(self.selector(Some(&config.uid)));
        let request = m::RunSandbox { config: Some(sent), runtime_handler: config.handler };
        let id: String = match self.call_within("RunPodSandbox", &request, 2 * TIMEOUT).await {
            Ok(id) => id,
            Err(status) => {
                let _ = pod_cgroup::remove(group).await; // The first failure is the one to report.
                return Err(failed(CREATE)(status));
            }
        };
        let all = self.sandboxes(Some(&config.uid)).await.map_err(failed(CREATE))?;
        all.into_iter().find(|sandbox| sandbox.id == id).ok_or(Error::SandboxNotFound { id })
    }

    pub(super) async fn remove_sandbox(&self, id: &str) -> Result<(), Error> {
        let Some(details) = found(self.details(id).await).map_err(failed(REMOVE))? else {
            return Ok(());
        };
        // One that has died by itself still holds its address.
        self.end("StopPodSandbox", id).await.map_err(failed(REMOVE))?;
        pod_cgroup::remove(details.cgroup()).await.map_err(failed(REMOVE))?;
        self.end("RemovePodSandbox", id).await.map_err(failed(REMOVE))
    }

    pub(super) async fn list_sandboxes(
        &self,
        uid: Option<&str>,
    ) -> Result<Vec<m::Sandbox>, Status> {
        let request = m::ListSandboxes { filter: m::SandboxFilter { labels: self.selector(uid) } };
        Ok(self.call::<m::Sandboxes>("ListPodSandbox", &request).await?.items)
    }

    pub(super) async fn sandboxes(&self, uid: Option<&str>) -> Result<Vec<Sandbox>, Status> {
        let mut sandboxes = Vec::new();
        for m::Sandbox { id, metadata, state, created_at } in self.list_sandboxes(uid).await? {
            let Some(details) = found(self.details(&id).await)? else { continue };
            let m::SandboxMetadata { name, uid, namespace, attempt } = metadata;
            let state = if state == m::SANDBOX_READY {
                SandboxState::Ready
            } else {
                SandboxState::NotReady
            };
            let ips = details.ips.clone();
            sandboxes.push(Sandbox { id, name, namespace, uid, attempt, state, created_at, ips });
        }
        Ok(sandboxes)
    }

    pub(super) async fn details(&self, id: &str) -> Result<Arc<Details>, Status> {
        if let Some(details) = self.known().sandboxes.get(id) {
            return Ok(details.clone());
        }
        let m::SandboxStatusResponse { status } =
            self.call("PodSandboxStatus", &id.to_owned()).await?;
        let m::SandboxStatus { state, network, labels, annotations, runtime_handler: handler } =
            status;
        let saved = annotations.get(CONFIG).and_then(|text| STANDARD.decode(text).ok());
        let saved = saved.and_then(|bytes| m::SandboxConfig::decode(&bytes[..]).ok());
        let lost =
            || Status::new(Code::DataLoss, format!("sandbox {id} has no annotation {CONFIG}"));
        let config = m::SandboxConfig { labels, annotations, ..saved.ok_or_else(lost)? };
        let ips = [network.ip].into_iter().chain(network.additional_ips);
        let ips = ips.filter(|ip| !ip.is_empty()).collect();
        let details = Arc::new(Details { config, handler, ips });
        // One that is being set up has no address yet.
        if state == m::SANDBOX_READY {
            self.known().sandboxes.insert(id.to_owned(), details.clone());
        }
        Ok(details)
    }
}
