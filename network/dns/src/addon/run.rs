//! Reconciliation of the server with its ConfigMap, and of its objects with the server.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use client::backoff::{Backoff, Bounds};
use client::light::ConfigMap;
use client::{Cache, EventRecorder, EventType};
use kube::{Api, Client, Resource};
use serde_json::Value;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::configuration::Configuration;
use super::objects::{self, CONFIG_MAP_NAME, CUSTOM_NAME, Endpoints, KEY, NAMESPACE, SERVICE_NAME};
use crate::files::Files;
use crate::plugin::kubernetes::object::{Named, Service, Slice};
use crate::plugin::kubernetes::{Cluster, Clusters};
use crate::server::{Environment, OpenSocket, Page, Server};

/// The default domain of a cluster.
pub const DOMAIN: &str = "cluster.local";
/// Time for the first lists, after which the log tells what is awaited.
const SYNC_NOTICE: Duration = Duration::from_secs(20);
const RETRY: Bounds = Bounds { base: Duration::from_millis(200), max: Duration::from_secs(60) };

/// Node and address of each server behind the Service. The first writes the EndpointSlice.
pub type Replicas = tokio::sync::watch::Receiver<Vec<(String, Ipv4Addr)>>;

#[derive(Clone)]
pub struct Config {
    /// Reads what the role `system:coredns` allows, and the ConfigMap.
    pub reader: Client,
    /// Writes the ConfigMap, the Service, its endpoints, and events; reads `coredns-custom`.
    pub writer: Client,
    pub node_name: String,
    /// Address to listen on.
    pub address: Ipv4Addr,
    pub service_address: Ipv4Addr,
    /// The zone of the Corefile that is made if there is none.
    pub domain: String,
    /// True if other hosts cannot reach `address`, as without root.
    pub is_host_local: bool,
    pub open_socket: OpenSocket,
    pub replicas: Replicas,
    /// Called after each change.
    pub report: Arc<dyn Fn(State) + Send + Sync>,
}

/// The server as its pod shows it.
#[derive(Clone, Copy)]
pub struct State {
    pub port: Option<u16>,
    pub metrics_port: Option<u16>,
    /// True if it answers, and its Service is there.
    pub is_ready: bool,
    /// True if the Service leads to other pods.
    pub is_handed_over: bool,
}

struct Addon {
    config: Config,
    server: Server,
    cluster: Arc<Cluster>,
    config_maps: Cache<ConfigMap>,
    custom: Cache<ConfigMap>,
    endpoints: Cache<Endpoints>,
    events: EventRecorder,
    /// The configuration that was tried last.
    tried: Configuration,
}

/// Serves until `cancel`, or until a listener fails.
pub async fn run(config: Config, cancel: CancellationToken) {
    // Its caches end with this call, also after a panic.
    let cancel = cancel.child_token();
    let _caches = cancel.clone().drop_guard();
    let cluster = Arc::new(Cluster::watch(config.reader.clone()));
    let server = Server::new(Environment {
        only_address: Some(config.address.into()),
        open_socket: config.open_socket,
        clusters: Clusters::Own(cluster.clone()),
        ..Environment::of_host(53)
    });
    let named = |name: &str| client::cache::Config::fields(&format!("metadata.name={name}"));
    let [config_maps, custom] = [(&config.reader, CONFIG_MAP_NAME), (&config.writer, CUSTOM_NAME)]
        .map(|(client, name)| {
            let api = Api::<ConfigMap>::namespaced(client.clone(), NAMESPACE);
            Cache::start(api, named(name), cancel.clone())
        });
    let api = Api::<Endpoints>::namespaced(config.writer.clone(), NAMESPACE);
    let endpoints = Cache::start(api, named(SERVICE_NAME), cancel.clone());
    let events =
        EventRecorder::start(config.writer.clone(), "coredns", &config.node_name, cancel.clone());
    let tried = Configuration::default();
    let mut addon =
        Addon { config, server, cluster, config_maps, custom, endpoints, events, tried };
    tokio::select! {
        () = cancel.cancelled() => {}
        () = addon.server.failed() => {}
        () = addon.follow() => {}
    }
    addon.server.stop().await;
}

/// Notifies `changed` of the objects in our namespace. Returns once the cache has its first list.
async fn subscribe<K: Resource>(cache: &Cache<K>, changed: Arc<Notify>) {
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

impl Addon {
    async fn follow(&mut self) {
        let changed = Arc::new(Notify::new());
        subscribe(&self.config_maps, changed.clone()).await;
        subscribe(&self.custom, changed.clone()).await;
        subscribe(&self.endpoints, changed.clone()).await;
        subscribe(&self.cluster.services, changed.clone()).await;
        subscribe(&self.cluster.slices, changed.clone()).await;
        let mut backoff = Backoff::new(RETRY);
        loop {
            self.load();
            let (service, slice, endpoints, map) = tokio::join!(
                self.ensure_service(),
                self.ensure_slice(),
                self.ensure_endpoints(),
                self.ensure_config_map()
            );
            let port = self.server.port();
            (self.config.report)(State {
                port,
                metrics_port: self.server.page_port(Page::Metrics),
                is_ready: port.is_some() && service.is_ok() && slice.is_ok(),
                is_handed_over: self.is_handed_over(),
            });
            if let Err(error) = service.and(slice).and(endpoints).and(map) {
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
            let (custom, none) = (self.custom.find(NAMESPACE, CUSTOM_NAME), BTreeMap::new());
            let new = Configuration::new(&map.data, custom.as_ref().map_or(&none, |one| &one.data));
            if new != self.tried {
                let files = Files::ConfigMap(Arc::new(new.files.clone()));
                let loaded = self.server.load(&new.corefile, &files);
                let tell = |reason: &str, message: String| {
                    self.events.event_about(
                        map.object_ref(&()),
                        EventType::Warning,
                        reason,
                        message,
                    );
                };
                for warning in &new.warnings {
                    tracing::warn!("ConfigMap {NAMESPACE}/{CONFIG_MAP_NAME}: {warning}");
                    tell("IncompleteCorefile", warning.clone());
                }
                if let Err(fault) = loaded {
                    let kept = if self.server.port().is_some() { "former" } else { "default" };
                    let message = format!("{KEY}:{fault}; the {kept} Corefile is in force");
                    tracing::error!("ConfigMap {NAMESPACE}/{CONFIG_MAP_NAME}: {message}");
                    tell("InvalidCorefile", message);
                }
                self.tried = new;
            }
        }
        if self.server.port().is_none()
            && let Err(fault) = self
                .server
                .load(&objects::corefile(&self.config), &Files::ConfigMap(Arc::default()))
        {
            tracing::error!("the cluster has no DNS: {KEY}:{fault}");
        }
    }

    async fn ensure_config_map(&self) -> kube::Result<()> {
        match self.config_maps.find(NAMESPACE, CONFIG_MAP_NAME) {
            Some(_) => Ok(()),
            None => self.write::<ConfigMap>("POST", &objects::config_map(&self.config)).await,
        }
    }

    async fn ensure_service(&self) -> kube::Result<()> {
        if self.cluster.services.find(NAMESPACE, SERVICE_NAME).is_some() {
            return Ok(());
        }
        // The cache may lag, and a second create would be refused for its address.
        let api = Api::<Service>::namespaced(self.config.writer.clone(), NAMESPACE);
        match api.get_opt(SERVICE_NAME).await? {
            Some(_) => Ok(()),
            None => self.write::<Service>("POST", &objects::service(&self.config)).await,
        }
    }

    /// A selector hands the Service over to pods, such as those of a stock CoreDNS.
    fn is_handed_over(&self) -> bool {
        let service = self.cluster.services.find(NAMESPACE, SERVICE_NAME);
        service.is_some_and(|service| service.spec.selector.is_some())
    }

    fn is_first(&self) -> bool {
        self.config
            .replicas
            .borrow()
            .first()
            .is_some_and(|(node, _)| *node == self.config.node_name)
    }

    /// After a handover, the controller replaces them.
    async fn ensure_endpoints(&self) -> kube::Result<()> {
        if !self.is_first() || self.is_handed_over() || self.server.port().is_none() {
            return Ok(());
        }
        let wanted = objects::endpoints(
            &self.config,
            self.server.port(),
            self.server.page_port(Page::Metrics),
        );
        match self.endpoints.find(NAMESPACE, SERVICE_NAME) {
            None => self.write::<Endpoints>("POST", &wanted).await,
            Some(found) if found.is_hand_made() || found.subsets == wanted["subsets"] => Ok(()),
            Some(_) => self.write::<Endpoints>("PUT", &wanted).await,
        }
    }

    async fn ensure_slice(&self) -> kube::Result<()> {
        if !self.is_first() {
            return Ok(());
        }
        let is_handed_over = self.is_handed_over();
        let slice =
            objects::slice(&self.config, self.server.port(), self.server.page_port(Page::Metrics));
        let wanted: Slice =
            serde_json::from_value(slice.clone()).map_err(kube::Error::SerdeError)?;
        match self.cluster.slices.find(NAMESPACE, SERVICE_NAME) {
            None if is_handed_over => Ok(()),
            Some(_) if is_handed_over => {
                self.write::<Slice>("DELETE", &serde_json::json!({})).await
            }
            None => self.write::<Slice>("POST", &slice).await,
            Some(found) if found.ports == wanted.ports && found.endpoints == wanted.endpoints => {
                Ok(())
            }
            Some(_) => self.write::<Slice>("PUT", &slice).await,
        }
    }

    /// A conflict means that a cache lags; its next change brings another round.
    async fn write<K: Resource<DynamicType = ()>>(
        &self,
        method: &str,
        body: &Value,
    ) -> kube::Result<()> {
        let list = K::url_path(&(), Some(NAMESPACE));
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
