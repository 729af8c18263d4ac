//! Reconciliation of the ConfigMap, the Service and its endpoints with the servers.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use client::Cache;
use client::backoff::{Backoff, Bounds};
use client::light::ConfigMap;
use futures::future::OptionFuture;
use kube::{Api, Client, Resource};
use serde_json::Value;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::objects::{self, CONFIG_MAP_NAME, Endpoints, NAMESPACE, SERVICE_NAME};
use super::watch::{named, subscribe};
use super::{State, node_hosts};
use crate::plugin::kubernetes::object::{Service, Slice};

pub(super) const RETRY: Bounds =
    Bounds { base: Duration::from_millis(200), max: Duration::from_secs(60) };

/// Node and address of each server behind the Service. The first writes the EndpointSlice.
pub type Replicas = watch::Receiver<Vec<(String, Ipv4Addr)>>;

#[derive(Clone)]
pub struct Publication {
    pub writer: Client,
    pub node_name: String,
    pub service_address: Ipv4Addr,
    /// The zone of the Corefile that is made if there is none.
    pub domain: String,
    /// True if other hosts cannot reach the server, as without root.
    pub is_host_local: bool,
    /// True if the nodes' names resolve, as in k3s.
    pub has_node_hosts: bool,
    pub replicas: Replicas,
}

impl Publication {
    /// True on the server that writes what all servers would write alike.
    pub(super) fn is_first(&self) -> bool {
        self.replicas.borrow().first().is_some_and(|(node, _)| *node == self.node_name)
    }
}

struct Publisher {
    config: Publication,
    config_maps: Cache<ConfigMap>,
    services: Cache<Service>,
    slices: Cache<Slice>,
    endpoints: Cache<Endpoints>,
}

/// Never returns. `server` is this node's, and the endpoints stay as they are while it is `None`. `is_published`
/// is true while the Service leads to the servers.
pub fn publish(
    config: Publication,
    server: watch::Receiver<Option<State>>,
    is_published: &watch::Sender<bool>,
) -> BoxFuture<'_, ()> {
    let names = config.has_node_hosts.then(|| node_hosts::maintain(config.clone()));
    Box::pin(async move {
        tokio::join!(keep_published(config, server, is_published), OptionFuture::from(names));
    })
}

async fn keep_published(
    config: Publication,
    mut server: watch::Receiver<Option<State>>,
    is_published: &watch::Sender<bool>,
) {
    let caches = CancellationToken::new().drop_guard();
    let (client, stop) = (&config.writer, caches.token());
    let mut own = Publisher {
        config_maps: named(client, CONFIG_MAP_NAME, stop),
        services: named(client, SERVICE_NAME, stop),
        slices: named(client, SERVICE_NAME, stop),
        endpoints: named(client, SERVICE_NAME, stop),
        config,
    };
    let changed = Arc::new(Notify::new());
    subscribe(&own.config_maps, changed.clone()).await;
    subscribe(&own.services, changed.clone()).await;
    subscribe(&own.slices, changed.clone()).await;
    subscribe(&own.endpoints, changed.clone()).await;
    let mut backoff = Backoff::new(RETRY);
    loop {
        let state = *server.borrow_and_update();
        let (service, slice, endpoints, map) = tokio::join!(
            own.ensure_service(),
            own.ensure_slice(state),
            own.ensure_endpoints(state),
            own.ensure_config_map()
        );
        is_published.send_replace(state.is_some() && service.is_ok() && slice.is_ok());
        let written = service.and(slice).and(endpoints).and(map);
        match &written {
            Ok(()) => backoff.reset(),
            Err(error) => tracing::error!(
                "cannot publish the cluster's DNS as {NAMESPACE}/{SERVICE_NAME}; its address {} must be free: {error}",
                own.config.service_address
            ),
        }
        tokio::select! {
            () = changed.notified() => {}
            Ok(()) = server.changed() => {}
            Ok(()) = own.config.replicas.changed() => {}
            () = async { tokio::time::sleep(backoff.next(rand::random())).await }, if written.is_err() => {}
        }
    }
}

impl Publisher {
    async fn ensure_config_map(&self) -> kube::Result<()> {
        match self.config_maps.find(NAMESPACE, CONFIG_MAP_NAME) {
            Some(_) => Ok(()),
            None => self.write::<ConfigMap>("POST", &objects::config_map(&self.config)).await,
        }
    }

    async fn ensure_service(&self) -> kube::Result<()> {
        if self.services.find(NAMESPACE, SERVICE_NAME).is_some() {
            return Ok(());
        }
        // The cache may lag, and a second create would be refused for its address.
        let api = Api::<Service>::namespaced(self.config.writer.clone(), NAMESPACE);
        match api.get_opt(SERVICE_NAME).await? {
            Some(_) => Ok(()),
            None => self.write::<Service>("POST", &objects::service(&self.config)).await,
        }
    }

    fn is_handed_over(&self) -> bool {
        objects::is_handed_over(self.services.find(NAMESPACE, SERVICE_NAME).as_deref())
    }

    /// After a handover, the controller replaces them.
    async fn ensure_endpoints(&self, server: Option<State>) -> kube::Result<()> {
        let Some(server) = server.filter(|_| self.config.is_first() && !self.is_handed_over())
        else {
            return Ok(());
        };
        let wanted = objects::endpoints(&self.config, Some(server.port), server.metrics_port);
        match self.endpoints.find(NAMESPACE, SERVICE_NAME) {
            None => self.write::<Endpoints>("POST", &wanted).await,
            Some(found) if found.is_hand_made() || found.subsets == wanted["subsets"] => Ok(()),
            Some(_) => self.write::<Endpoints>("PUT", &wanted).await,
        }
    }

    async fn ensure_slice(&self, server: Option<State>) -> kube::Result<()> {
        let Some(server) = server.filter(|_| self.config.is_first()) else { return Ok(()) };
        let is_handed_over = self.is_handed_over();
        let slice = objects::slice(&self.config, Some(server.port), server.metrics_port);
        let wanted: Slice =
            serde_json::from_value(slice.clone()).map_err(kube::Error::SerdeError)?;
        match self.slices.find(NAMESPACE, SERVICE_NAME) {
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
