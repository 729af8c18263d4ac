//! The caches of the controller, and their content for one pass.

use std::collections::HashMap;
use std::sync::Arc;

use client::cache::Config as Selectors;
use client::light::{ConfigMap, Secret};
use client::{Cache, ObjectKey};
use http_ports::Owner;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::config::Config;
use super::named::Named;
use crate::gateway::grants::Grants;
use crate::ingress::canary::canaries_last;
use crate::ingress::classes::{is_ceded, is_ours, owner};
use crate::ingress::links::{CONFIG_MAPS, SECRETS, named_keys};
use crate::ingress::{Ingress, IngressClass};
use crate::sources::Sources;
use crate::{gateway, ingress, objects};

pub struct Inputs {
    is_standby: bool,
    client: kube::Client,
    ingresses: Option<Cache<Ingress>>,
    pub classes: Cache<IngressClass>,
    gateways: Option<gateway::caches::Caches>,
    secrets: Cache<Secret>,
    named_secrets: Named<Secret>,
    named_config_maps: Named<ConfigMap>,
    sources: Arc<Sources>,
    pub grants: watch::Sender<Grants>,
    /// Notified of all objects but EndpointSlices.
    pub wake: Arc<Notify>,
    pub endpoints_changed: Arc<Notify>,
}

pub struct Objects {
    /// Of the node's ports for HTTP and HTTPS.
    pub owner: Owner,
    /// Those of our classes, in the order in which they get their rules.
    pub ingresses: Vec<Arc<Ingress>>,
    /// The objects that the annotations of Ingresses name.
    pub named_secrets: HashMap<ObjectKey, Arc<Secret>>,
    pub named_config_maps: HashMap<ObjectKey, Arc<ConfigMap>>,
    /// Those of the type kubernetes.io/tls.
    pub secrets: Cache<Secret>,
    pub sources: Arc<Sources>,
    /// `None` if Gateways are not served, or have never been read.
    pub gateways: Option<Arc<gateway::caches::Objects>>,
}

impl Inputs {
    /// The caches end with `stop`.
    pub fn start(client: &kube::Client, config: &Config, stop: &CancellationToken) -> Self {
        let (wake, endpoints_changed, grants) =
            (Arc::default(), Arc::default(), watch::Sender::default());
        let sources = Sources::start(client, Selectors::default(), &endpoints_changed, stop);
        objects::waking(sources.services.clone(), &wake);
        let ingresses =
            config.has_ingresses.then(|| objects::watch(client, Selectors::default(), &wake, stop));
        let gateways = || {
            gateway::caches::Caches::start(
                client,
                &config.gateway_classes,
                &wake,
                grants.clone(),
                stop,
            )
        };
        Self {
            is_standby: config.is_standby,
            client: client.clone(),
            ingresses,
            classes: objects::watch(client, Selectors::default(), &wake, stop),
            gateways: config.has_gateways.then(gateways),
            secrets: objects::watch(
                client,
                Selectors::fields("type=kubernetes.io/tls"),
                &wake,
                stop,
            ),
            named_secrets: Named::default(),
            named_config_maps: Named::default(),
            sources: Arc::new(sources),
            grants,
            wake,
            endpoints_changed,
        }
    }

    /// Waits until the caches are filled.
    pub async fn read(&mut self) -> Objects {
        tokio::join!(self.secrets.synced(), self.sources.synced(), self.classes.synced());
        self.sources.take_changed();
        let mut ingresses = Vec::new();
        let owner = owner(&self.classes);
        if let Some(all) = &self.ingresses {
            all.synced().await;
            ingresses = canaries_last(&objects::by_age(all));
            ingresses.retain(|ingress| self.serves(ingress, &owner));
        }
        let named = named_keys(&ingresses, SECRETS);
        let named_secrets = self.named_secrets.follow(&self.client, named, &self.wake).await;
        let named = named_keys(&ingresses, CONFIG_MAPS);
        let named_config_maps =
            self.named_config_maps.follow(&self.client, named, &self.wake).await;
        let gateways = match &mut self.gateways {
            Some(caches) => caches.read().await,
            None => None,
        };
        Objects {
            owner,
            ingresses,
            named_secrets,
            named_config_maps,
            secrets: self.secrets.clone(),
            sources: self.sources.clone(),
            gateways,
        }
    }

    fn serves(&self, ingress: &Ingress, owner: &Owner) -> bool {
        is_ours(ingress, &self.classes, owner)
            && !(self.is_standby && is_ceded(ingress, &self.classes))
    }

    /// The Ingresses that this controller does not serve.
    pub fn foreign_ingresses(&self, owner: &Owner) -> Vec<Arc<Ingress>> {
        let all = self.ingresses.iter().flat_map(Cache::list);
        all.filter(|one| !self.serves(one, owner)).collect()
    }

    /// True if the latest [`Self::read`] has returned earlier Gateways.
    pub fn is_behind(&self) -> bool {
        self.gateways.as_ref().is_some_and(|caches| caches.is_behind)
    }

    /// The Ingresses that nobody serves, with the reasons.
    pub fn unserved_ingresses(&self, owner: &Owner, is_on: bool) -> Vec<(Arc<Ingress>, String)> {
        let with_reason = |one: Arc<Ingress>| {
            Some((one.clone(), ingress::unserved(&one, &self.classes, owner, is_on)?))
        };
        self.ingresses.iter().flat_map(Cache::list).filter_map(with_reason).collect()
    }
}
