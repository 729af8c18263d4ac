//! Cache of the cluster's Services, for the service environment variables.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use client::ObjectKey;
use client::cache::{Config, Event};
use futures::StreamExt;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Api, Client};
use objects::view::view;
use serde::Deserialize;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::services::{Service, ServicePort};
use crate::api_watch::ApiWatch;

/// Timeout of the first list.
const FIRST_LIST: Duration = Duration::from_secs(5);

/// `None` until the first list is complete.
type List = Option<Services>;
type Services = HashMap<ObjectKey, Service>;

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
                base::task::spawn(feed(self.client.clone(), self.cancel.clone(), sender));
                receiver
            })
            .clone()
    }
}

async fn feed(client: Client, cancel: CancellationToken, sender: watch::Sender<List>) {
    let api: Api<ApiService> = Api::all(client);
    let mut stream = ApiWatch::new(api, Config::default());
    let mut listed = Services::new();
    while let Some(Some(event)) = cancel.run_until_cancelled(stream.next()).await {
        match event {
            Ok(Event::ListStarted) => listed.clear(),
            Ok(Event::Listed(service)) => listed.extend([keyed(service)]),
            Ok(Event::ListedUndecodable(service)) => {
                let last = sender.borrow().as_ref().and_then(|all| all.get(&service.key).cloned());
                listed.extend(last.map(|last| (service.key, last)));
            }
            Ok(Event::ListEnded) => _ = sender.send_replace(Some(std::mem::take(&mut listed))),
            Ok(Event::Changed(service)) => {
                sender.send_modify(|list| list.get_or_insert_default().extend([keyed(service)]))
            }
            Ok(Event::Deleted(service)) => sender
                .send_modify(|list| _ = list.get_or_insert_default().remove(&keyed(service).0)),
            Ok(Event::DeletedUndecodable(service)) => {
                sender.send_modify(|list| _ = list.get_or_insert_default().remove(&service.key));
            }
            Ok(Event::ChangedUndecodable(_) | Event::Reached(_)) => {}
            Err(error) => tracing::debug!(%error, "watch of services"),
        }
    }
}

#[view("core.v1.Service")]
#[derive(Clone, Debug, Deserialize)]
struct ApiService {
    #[serde(deserialize_with = "client::light::light_metadata")]
    metadata: ObjectMeta,
    spec: ServiceSpec,
}
client::light_resource!(ApiService, "", "v1", "Service", "services", NamespaceResourceScope);

#[view("core.v1.ServiceSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
struct ServiceSpec {
    cluster_ip: String,
    ports: Vec<ServicePort>,
}

fn keyed(ApiService { metadata, spec }: ApiService) -> (ObjectKey, Service) {
    let (namespace, name) =
        (metadata.namespace.unwrap_or_default(), metadata.name.unwrap_or_default());
    let ServiceSpec { cluster_ip, ports } = spec;
    (ObjectKey::new(&namespace, &name), Service { namespace, name, cluster_ip, ports })
}
