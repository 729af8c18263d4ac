//! Reconciliation of the server with its ConfigMap, and of its objects with the server.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use client::backoff::{Backoff, Bounds};
use client::{Cache, EventRecorder, EventType};
use kube::{Api, Client, Resource};
use serde_json::Value;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::objects::{self, CONFIG_MAP_NAME, COREFILE, KEY, NAMESPACE, SERVICE_NAME};
use crate::files::Files;
use crate::plugin::kubernetes::object::{CONFIG_MAP, Kind, Object, SERVICE, SLICE};
use crate::plugin::kubernetes::{Cluster, Clusters};
use crate::server::{Environment, OpenSocket, Page, Server};

/// The zone of the default Corefile.
pub const DOMAIN: &str = "cluster.local";
/// Time for the first lists, after which the log tells what is awaited.
const SYNC_NOTICE: Duration = Duration::from_secs(20);
const RETRY: Bounds = Bounds { base: Duration::from_millis(200), max: Duration::from_secs(60) };

/// Node and address of each server behind the Service. The first writes the EndpointSlice.
pub type Replicas = tokio::sync::watch::Receiver<Vec<(String, Ipv4Addr)>>;

pub struct Config {
    /// Reads what the role `system:coredns` allows, and the ConfigMap.
    pub reader: Client,
    /// Writes the ConfigMap, the Service, its EndpointSlice, and events.
    pub writer: Client,
    pub node_name: String,
    /// Address to listen on.
    pub address: Ipv4Addr,
    pub service_address: Ipv4Addr,
    /// True if other hosts cannot reach `address`, as without root.
    pub is_host_local: bool,
    pub open_socket: OpenSocket,
    pub replicas: Replicas,
}

struct Addon {
    config: Config,
    server: Server,
    cluster: Arc<Cluster>,
    config_maps: Cache<Object>,
    events: EventRecorder,
    /// The ConfigMap's data that was tried last.
    tried: Arc<BTreeMap<String, String>>,
}

/// Serves until `cancel`.
pub async fn run(config: Config, cancel: CancellationToken) {
    let cluster = Arc::new(Cluster::watch(config.reader.clone()));
    let server = Server::new(Environment {
        only_address: Some(config.address.into()),
        open_socket: config.open_socket,
        clusters: Clusters::Own(cluster.clone()),
        ..Environment::of_host(53)
    });
    let api = Api::namespaced_with(config.reader.clone(), NAMESPACE, &CONFIG_MAP);
    let selector = client::cache::Config::fields(&format!("metadata.name={CONFIG_MAP_NAME}"));
    let config_maps = Cache::start(api, selector, cancel.clone());
    let events =
        EventRecorder::start(config.writer.clone(), "coredns", &config.node_name, cancel.clone());
    let mut addon = Addon { config, server, cluster, config_maps, events, tried: Arc::default() };
    cancel.run_until_cancelled(addon.follow()).await;
    addon.server.stop().await;
}

impl Addon {
    async fn follow(&mut self) {
        let changed = Arc::new(Notify::new());
        for cache in [&self.config_maps, &self.cluster.services, &self.cluster.slices] {
            let changed = changed.clone();
            cache.on_change(move |delta| {
                if delta.object().namespace() == NAMESPACE {
                    changed.notify_one();
                }
            });
            if tokio::time::timeout(SYNC_NOTICE, cache.synced()).await.is_err() {
                tracing::warn!("the cluster has no DNS yet: check the role system:coredns");
                cache.synced().await;
            }
        }
        let mut backoff = Backoff::new(RETRY);
        loop {
            self.load();
            let (service, slice, map) =
                tokio::join!(self.ensure_service(), self.ensure_slice(), self.ensure_config_map());
            if let Err(error) = service.and(slice).and(map) {
                tracing::error!(
                    "cannot publish the cluster's DNS as {NAMESPACE}/{SERVICE_NAME}; its address {} must be free: {error}",
                    self.config.service_address
                );
                let _ =
                    tokio::time::timeout(backoff.next(rand::random()), changed.notified()).await;
            } else {
                backoff.reset();
                tokio::select! {
                    () = changed.notified() => {}
                    Ok(()) = self.config.replicas.changed() => {}
                }
            }
        }
    }

    fn load(&mut self) {
        if let Some(map) = self.config_maps.find(NAMESPACE, CONFIG_MAP_NAME) {
            let data = Arc::new(map.data.clone().unwrap_or_default());
            if std::mem::replace(&mut self.tried, data.clone()) != data {
                let text = data.get(KEY).map_or("", String::as_str);
                if let Err(fault) = self.server.load(text, &Files::ConfigMap(data.clone())) {
                    let kept = if self.server.port().is_some() { "former" } else { "default" };
                    let message = format!("{KEY}:{fault}; the {kept} Corefile is in force");
                    tracing::error!("ConfigMap {NAMESPACE}/{CONFIG_MAP_NAME}: {message}");
                    self.events.event_about(
                        map.object_ref(&CONFIG_MAP),
                        EventType::Warning,
                        "InvalidCorefile",
                        message,
                    );
                }
            }
        }
        if self.server.port().is_none()
            && let Err(fault) = self.server.load(COREFILE, &Files::ConfigMap(Arc::default()))
        {
            tracing::error!("the cluster has no DNS: {KEY}:{fault}");
        }
    }

    async fn ensure_config_map(&self) -> kube::Result<()> {
        match self.config_maps.find(NAMESPACE, CONFIG_MAP_NAME) {
            Some(_) => Ok(()),
            None => self.write("POST", &CONFIG_MAP, &objects::config_map()).await,
        }
    }

    async fn ensure_service(&self) -> kube::Result<()> {
        if self.cluster.services.find(NAMESPACE, SERVICE_NAME).is_some() {
            return Ok(());
        }
        // The cache may lag, and a second create would be refused for its address.
        let api = Api::<Object>::namespaced_with(self.config.writer.clone(), NAMESPACE, &SERVICE);
        match api.get_opt(SERVICE_NAME).await? {
            Some(_) => Ok(()),
            None => self.write("POST", &SERVICE, &objects::service(&self.config)).await,
        }
    }

    /// A selector hands the Service over to pods, such as those of a stock CoreDNS.
    async fn ensure_slice(&self) -> kube::Result<()> {
        if self
            .config
            .replicas
            .borrow()
            .first()
            .is_none_or(|(node, _)| *node != self.config.node_name)
        {
            return Ok(());
        }
        let service = self.cluster.services.find(NAMESPACE, SERVICE_NAME);
        let is_handed_over = service.is_some_and(|service| service.spec.selector.is_some());
        let slice =
            objects::slice(&self.config, self.server.port(), self.server.page_port(Page::Metrics));
        let wanted: Object =
            serde_json::from_str(&slice.to_string()).map_err(kube::Error::SerdeError)?;
        match self.cluster.slices.find(NAMESPACE, SERVICE_NAME) {
            None if is_handed_over => Ok(()),
            Some(_) if is_handed_over => self.write("DELETE", &SLICE, &serde_json::json!({})).await,
            None => self.write("POST", &SLICE, &slice).await,
            Some(found) if found.ports == wanted.ports && found.endpoints == wanted.endpoints => {
                Ok(())
            }
            Some(_) => self.write("PUT", &SLICE, &slice).await,
        }
    }

    /// A conflict means that a cache lags; its next change brings another round.
    async fn write(&self, method: &str, kind: &Kind, body: &Value) -> kube::Result<()> {
        let list = Object::url_path(kind, Some(NAMESPACE));
        let path = if method == "POST" { list } else { format!("{list}/{SERVICE_NAME}") };
        let request = http::Request::builder()
            .method(method)
            .uri(path)
            .header("content-type", "application/json");
        let request =
            request.body(body.to_string().into_bytes()).map_err(kube::Error::HttpError)?;
        match self.config.writer.request_text(request).await {
            Err(kube::Error::Api(status))
                if status.code == 409 || status.code == 404 && method != "POST" =>
            {
                Ok(())
            }
            written => written.map(drop),
        }
    }
}
