//! Objects of any kind: the kinds that the server has, and their objects as metadata.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::sync::Arc;

use base::order::Order;
use client::cache::{self, Event};
use client::light::light_metadata;
use futures::future::BoxFuture;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::core::{ApiResource, DynamicResourceScope, Version};
use kube::discovery::{Discovery, Scope, verbs};
use kube::{Api, Client, Resource};
use serde::{Deserialize, Deserializer};

use super::Collection;
use crate::error::{Error, Result};

/// Number of kinds that are remembered after the server has stopped serving them.
pub const MAX_RETIRED: usize = 1024;

/// The verbs that garbage collection needs. Every custom resource has them.
pub const COLLECTION_VERBS: [&str; 5] =
    [verbs::DELETE, verbs::LIST, verbs::WATCH, verbs::GET, verbs::PATCH];

/// An object reduced to the metadata that decisions about its deletion need. Requests only metadata
/// from the server.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Item {
    #[serde(default, deserialize_with = "essential")]
    pub metadata: ObjectMeta,
}

fn essential<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ObjectMeta, D::Error> {
    Ok(ObjectMeta { annotations: None, labels: None, ..light_metadata(deserializer)? })
}

impl client::Decode for Item {
    fn decode(json: &str) -> serde_json::Result<Self> {
        serde_json::from_str(json)
    }
}

impl Resource for Item {
    type DynamicType = ApiResource;
    type Scope = DynamicResourceScope;

    fn kind(resource: &ApiResource) -> Cow<'_, str> {
        resource.kind.as_str().into()
    }
    fn group(resource: &ApiResource) -> Cow<'_, str> {
        resource.group.as_str().into()
    }
    fn version(resource: &ApiResource) -> Cow<'_, str> {
        resource.version.as_str().into()
    }
    fn plural(resource: &ApiResource) -> Cow<'_, str> {
        resource.plural.as_str().into()
    }
    fn metadata_api() -> bool {
        true
    }
    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }
    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}

impl Item {
    pub fn has_finalizer(&self, name: &str) -> bool {
        self.metadata.finalizers.iter().flatten().any(|finalizer| finalizer == name)
    }
}

/// A resource kind that the server has.
#[derive(Clone, Debug)]
pub struct Kind {
    pub resource: ApiResource,
    pub namespaced: bool,
    pub operations: Vec<String>,
}

impl Kind {
    pub fn supports(&self, operation: &str) -> bool {
        self.operations.iter().any(|supported| supported == operation)
    }

    /// True if its objects can be watched and deleted.
    pub fn is_collectable(&self) -> bool {
        COLLECTION_VERBS.iter().all(|operation| self.supports(operation))
    }

    /// Resource and group: `pods` or `deployments.apps`.
    pub fn group_resource(&self) -> String {
        match self.resource.group.as_str() {
            "" => self.resource.plural.clone(),
            group => format!("{}.{group}", self.resource.plural),
        }
    }

    pub fn is_event(&self) -> bool {
        self.resource.kind == "Event"
            && matches!(self.resource.group.as_str(), "" | "events.k8s.io")
    }

    /// The objects in one namespace, or all if that is empty or the kind is cluster-scoped.
    pub fn objects(&self, client: &Client, namespace: &str) -> Collection {
        let namespace = Some(namespace).filter(|name| self.namespaced && !name.is_empty());
        Collection::new(client, Item::url_path(&self.resource, namespace), &self.resource.kind)
    }

    /// An endless watch of all objects, which lists them again where it must.
    pub fn watch(
        &self,
        client: &Client,
        handle: impl FnMut(Event<Item>) + Send + 'static,
    ) -> BoxFuture<'static, ()> {
        let api = Api::<Item>::all_with(client.clone(), &self.resource);
        cache::follow(api, cache::Config::default(), handle)
    }
}

/// The server's resource kinds, each in its most stable version.
pub struct Kinds {
    served: Vec<Arc<Kind>>,
    retired: Vec<Arc<Kind>>,
}

impl Kinds {
    /// Reads the kinds from the server's discovery API, in two requests.
    pub async fn discover(client: &Client) -> Result<Self> {
        let discovery = Discovery::new(client.clone()).run_aggregated().await;
        let discovery =
            discovery.map_err(|error| Error::request("discover resources".into(), error))?;
        let resources = discovery.groups().flat_map(|group| group.resources_by_stability());
        let mut kinds: Vec<Arc<Kind>> = resources
            .map(|(resource, capabilities)| {
                Arc::new(Kind {
                    resource,
                    namespaced: capabilities.scope == Scope::Namespaced,
                    operations: capabilities.operations,
                })
            })
            .collect();
        kinds.order_by_key(|kind| kind.group_resource());
        Ok(Self { served: kinds, retired: Vec::new() })
    }

    /// Keeps the most stable version of each resource.
    pub fn from_versions(mut kinds: Vec<Kind>) -> Self {
        kinds.order_by_key(|kind| {
            (kind.group_resource(), Reverse(Version::parse(&kind.resource.version).priority()))
        });
        kinds.dedup_by_key(|kind| kind.group_resource());
        Self { served: kinds.into_iter().map(Arc::new).collect(), retired: Vec::new() }
    }

    /// These kinds, and one that is not among them.
    pub fn with(&self, kind: Arc<Kind>) -> Self {
        let new = &kind.resource;
        let mut retired = self.retired.clone();
        retired.retain(|old| old.resource.group != new.group || old.resource.kind != new.kind);
        Self { served: self.iter().cloned().chain([kind]).collect(), retired }
    }

    /// Remembers the kinds of an earlier discovery that are no longer served.
    pub fn succeeding(self, earlier: &Self) -> Self {
        let gone = earlier
            .iter()
            .chain(&earlier.retired)
            .filter(|old| self.find(&old.resource.api_version, &old.resource.kind).is_none());
        let retired = gone.take(MAX_RETIRED).cloned().collect();
        Self { retired, ..self }
    }

    /// As `find`, among the kinds that are no longer served.
    pub fn retired(&self, api_version: &str, kind: &str) -> Option<&Arc<Kind>> {
        find(&self.retired, api_version, kind)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<Kind>> {
        self.served.iter()
    }

    /// The kind named by a reference. The version is ignored: an object is the same in all
    /// versions.
    pub fn find(&self, api_version: &str, kind: &str) -> Option<&Arc<Kind>> {
        find(&self.served, api_version, kind)
    }

    /// As `find`, for a kind that must exist.
    pub fn require(&self, api_version: &str, kind: &str) -> Result<Arc<Kind>> {
        let unknown = || Error::UnknownKind { api_version: api_version.into(), kind: kind.into() };
        self.find(api_version, kind).cloned().ok_or_else(unknown)
    }
}

/// The group and the version.
pub(super) fn split_api_version(api_version: &str) -> (&str, &str) {
    api_version.split_once('/').unwrap_or(("", api_version))
}

fn find<'a>(kinds: &'a [Arc<Kind>], api_version: &str, kind: &str) -> Option<&'a Arc<Kind>> {
    let (group, _) = split_api_version(api_version);
    kinds.iter().find(|known| known.resource.group == group && known.resource.kind == kind)
}
