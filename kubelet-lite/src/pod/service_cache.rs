//! Cache of the cluster's Services, for the service environment variables.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures::StreamExt;
use k8s_openapi::api::core::v1::Service as ApiService;
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::services::{Service, ServicePort};

/// Timeout of the first list.
const FIRST_LIST: Duration = Duration::from_secs(5);

/// `None` until the first list is complete.
type List = Option<Services>;
/// By namespace and name.
type Services = BTreeMap<(String, String), Service>;

/// The watch starts with the first call of `list`: hollow nodes never need it.
pub struct ServiceCache {
    client: Client,
    cancel: CancellationToken,
    started: Mutex<Option<watch::Receiver<List>>>,
}

#[derive(Debug, thiserror::Error)]
#[error("services have not yet been read at least once, cannot construct envvars")]
pub struct NotRead;

impl ServiceCache {
    pub fn new(client: Client, cancel: CancellationToken) -> Self {
        Self { client, cancel, started: Mutex::new(None) }
    }

    /// The Services that pods of a namespace may get variables for.
    pub async fn list(&self, namespace: &str) -> Result<Vec<Service>, NotRead> {
        let mut receiver = self.receiver();
        let first = tokio::time::timeout(FIRST_LIST, receiver.wait_for(Option::is_some)).await;
        match first {
            Ok(Ok(services)) => {
                let all = services.iter().flat_map(Services::values);
                Ok(all
                    .filter(|one| one.namespace == namespace || one.name == "kubernetes")
                    .cloned()
                    .collect())
            }
            Ok(Err(_)) | Err(_) => Err(NotRead),
        }
    }

    fn receiver(&self) -> watch::Receiver<List> {
        let mut started = self.started.lock().unwrap_or_else(PoisonError::into_inner);
        started
            .get_or_insert_with(|| {
                let (sender, receiver) = watch::channel(None);
                tokio::spawn(feed(self.client.clone(), self.cancel.clone(), sender));
                receiver
            })
            .clone()
    }
}

async fn feed(client: Client, cancel: CancellationToken, sender: watch::Sender<List>) {
    let api: Api<ApiService> = Api::all(client);
    let mut stream = std::pin::pin!(watcher(api, watcher::Config::default()).default_backoff());
    let mut listed = Services::new();
    while let Some(Some(event)) = cancel.run_until_cancelled(stream.next()).await {
        match event {
            Ok(watcher::Event::Init) => listed.clear(),
            Ok(watcher::Event::InitApply(service)) => listed.extend([keyed(service)]),
            Ok(watcher::Event::InitDone) => {
                _ = sender.send_replace(Some(std::mem::take(&mut listed)))
            }
            Ok(watcher::Event::Apply(service)) => {
                sender.send_modify(|list| list.get_or_insert_default().extend([keyed(service)]))
            }
            Ok(watcher::Event::Delete(service)) => sender
                .send_modify(|list| _ = list.get_or_insert_default().remove(&keyed(service).0)),
            Err(error) => tracing::debug!(%error, "watch of services"),
        }
    }
}

fn keyed(service: ApiService) -> ((String, String), Service) {
    let service = read(service);
    ((service.namespace.clone(), service.name.clone()), service)
}

fn read(service: ApiService) -> Service {
    let spec = service.spec.unwrap_or_default();
    let ports = spec.ports.into_iter().flatten().map(|port| ServicePort {
        name: port.name.unwrap_or_default(),
        port: port.port,
        protocol: port.protocol.unwrap_or_else(|| "TCP".to_owned()),
    });
    Service {
        namespace: service.metadata.namespace.unwrap_or_default(),
        name: service.metadata.name.unwrap_or_default(),
        cluster_ip: spec.cluster_ip.unwrap_or_default(),
        ports: ports.collect(),
    }
}
