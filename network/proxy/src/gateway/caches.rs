//! The caches of Gateway API's kinds and of other controllers' guards, which come and go with their definitions.

use std::collections::{BTreeSet, HashMap};
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use base::order::{CollectOrdered, Order};
use client::cache::Config as Selectors;
use client::light::{ConfigMap, Namespace, Node};
use client::{Cache, Decode, Delta, ObjectKey};
use http_ports::{Effect, GUARD_KINDS, GuardKind};
use kube::core::{ApiResource, GroupVersionKind};
use kube::{Api, Resource};
use serde_json::json;
use tokio::sync::{Notify, watch};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::GROUP;
use super::grants::{Grants, Referrer};
use super::views::{Class, Definition, Gateway, Grant, Guard, Policy, Route};
use crate::edge::named::Named;
use crate::objects::{self, age, by_age, namespace};

/// Wait for the lists of kinds that were just defined. After it the passes go on without them.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);
/// For the objects of one namespace. Each has a watch, and further ones count as missing.
const MAX_CONFIG_MAPS: usize = 100;
const MAX_OF_ALL: usize = 2000;
/// The versions whose fields mean the same, the best first.
const VERSIONS: [&str; 4] = ["v1", "v1beta1", "v1alpha3", "v1alpha2"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    Class,
    Gateway,
    Set,
    Grant,
    Policy,
    Http,
    Grpc,
    Tls,
    Tcp,
}

impl Kind {
    pub const ROUTES: [Self; 4] = [Self::Http, Self::Grpc, Self::Tls, Self::Tcp];

    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Class => ("GatewayClass", "gatewayclasses"),
            Self::Gateway => ("Gateway", "gateways"),
            Self::Set => ("ListenerSet", "listenersets"),
            Self::Grant => ("ReferenceGrant", "referencegrants"),
            Self::Policy => ("BackendTLSPolicy", "backendtlspolicies"),
            Self::Http => ("HTTPRoute", "httproutes"),
            Self::Grpc => ("GRPCRoute", "grpcroutes"),
            Self::Tls => ("TLSRoute", "tlsroutes"),
            Self::Tcp => ("TCPRoute", "tcproutes"),
        }
    }

    pub fn name(self) -> &'static str {
        self.names().0
    }

    fn definition(self) -> String {
        format!("{}.{GROUP}", self.names().1)
    }

    pub fn resource(self, version: &str) -> ApiResource {
        let (kind, plural) = self.names();
        ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(GROUP, version, kind), plural)
    }
}

/// All lists have the oldest first.
#[derive(Default)]
pub struct Objects {
    /// Of the kinds that are defined.
    pub resources: HashMap<Kind, ApiResource>,
    pub classes: Vec<Arc<Class>>,
    /// The names of `--gateway-class`.
    pub further_classes: Vec<String>,
    pub gateways: Vec<Arc<Gateway>>,
    pub sets: Vec<Arc<Gateway>>,
    pub routes: Vec<(Kind, Arc<Route>)>,
    pub policies: Vec<Arc<Policy>>,
    /// The policies of other controllers that keep clients out.
    pub guards: Vec<http_ports::Policy>,
    pub grants: Grants,
    pub namespaces: Cache<Namespace>,
    pub nodes: Cache<Node>,
    /// Those with authorities, which Gateways and policies name.
    pub config_maps: HashMap<ObjectKey, Arc<ConfigMap>>,
}

struct Defined<K, Name = Kind> {
    kind: Name,
    cache: Cache<K>,
    /// The version that is watched.
    feed: Option<(String, DropGuard)>,
}

pub struct Caches {
    feeds: Feeds,
    classes: Defined<Class>,
    further_classes: Vec<String>,
    gateways: [Defined<Gateway>; 2],
    routes: [Defined<Route>; 4],
    grants: Defined<Grant>,
    policies: Defined<Policy>,
    guards: Vec<Defined<Guard, &'static GuardKind>>,
    namespaces: Cache<Namespace>,
    nodes: Cache<Node>,
    config_maps: Named<ConfigMap>,
    current_grants: watch::Sender<Grants>,
    latest: Option<Arc<Objects>>,
    /// True while `latest` stands in for objects that cannot be listed.
    pub is_behind: bool,
}

struct Feeds {
    client: kube::Client,
    definitions: Cache<Definition>,
    wake: Arc<Notify>,
    stop: CancellationToken,
}

impl<K: Resource + Send + Sync + 'static, Name> Defined<K, Name> {
    fn new(kind: Name) -> Self {
        Self { kind, cache: Cache::of([]), feed: None }
    }

    fn version(&self) -> Option<&str> {
        self.feed.as_ref().map(|(version, _)| version.as_str())
    }
}

impl Feeds {
    fn established(&self, name: &str) -> Option<Arc<Definition>> {
        self.definitions.find("", name).filter(|definition| {
            let mut conditions = definition.status.conditions.iter().flatten();
            conditions.any(|condition| &*condition.type_ == "Established" && condition.is_true())
        })
    }

    fn version(&self, kind: Kind) -> Option<&'static str> {
        let definition = self.established(&kind.definition())?;
        let is_served =
            |name: &&str| definition.spec.versions.iter().any(|it| it.served && *it.name == **name);
        VERSIONS.into_iter().find(is_served)
    }

    /// The stored version comes first, because the webhook for a conversion may be missing with its controller.
    fn guard_resource(
        &self,
        GuardKind { group, kind, plural, .. }: &GuardKind,
    ) -> Option<ApiResource> {
        let definition = self.established(&format!("{plural}.{group}"))?;
        let served = definition.spec.versions.iter().filter(|version| version.served);
        let kind =
            GroupVersionKind::gvk(group, &served.max_by_key(|version| version.storage)?.name, kind);
        Some(ApiResource::from_gvk_with_plural(&kind, plural))
    }

    /// Follows the definition of a kind. `None` if the cache is not filled yet.
    async fn follow<K>(&self, defined: &mut Defined<K>, objects: &mut Objects) -> Option<()>
    where
        K: Resource<DynamicType = ApiResource> + Clone + Debug + Decode + Send + Sync + 'static,
    {
        let kind = defined.kind;
        let resource = self.version(kind).map(|version| kind.resource(version));
        objects.resources.extend(resource.clone().map(|resource| (kind, resource)));
        self.feed(defined, resource).await
    }

    /// `resource` is `None` while the kind is not defined.
    async fn feed<K, Name>(
        &self,
        defined: &mut Defined<K, Name>,
        resource: Option<ApiResource>,
    ) -> Option<()>
    where
        K: Resource<DynamicType = ApiResource> + Clone + Debug + Decode + Send + Sync + 'static,
    {
        let is_new =
            resource.as_ref().map(|resource| resource.version.as_str()) != defined.version();
        if is_new {
            defined.cache = Cache::of([]);
            defined.feed = None;
        }
        let Some(resource) = resource else { return Some(()) };
        if is_new {
            let (api, stop) =
                (Api::all_with(self.client.clone(), &resource), self.stop.child_token());
            defined.cache =
                objects::waking(Cache::start(api, Selectors::default(), stop.clone()), &self.wake);
            defined.feed = Some((resource.version, stop.drop_guard()));
            tokio::time::timeout(SYNC_TIMEOUT, defined.cache.synced()).await.ok()?;
        }
        defined.cache.is_synced().then_some(())
    }
}

/// `None` for a policy that keeps nobody out.
pub fn guard(kind: &GuardKind, object: &Guard) -> Option<http_ports::Policy> {
    let object = json!({"metadata": object.metadata, "spec": object.spec});
    http_ports::Policy::from_object(kind.group, kind.kind, &object)
        .filter(|policy| policy.effect == Effect::Guard)
}

impl Caches {
    /// `grants` is told of each change of those.
    pub fn start(
        client: &kube::Client,
        further_classes: &[String],
        wake: &Arc<Notify>,
        grants: watch::Sender<Grants>,
        stop: &CancellationToken,
    ) -> Self {
        let kind = GroupVersionKind::gvk("apiextensions.k8s.io", "v1", "CustomResourceDefinition");
        let api = Api::all_with(client.clone(), &ApiResource::from_gvk(&kind));
        let definitions =
            objects::waking(Cache::start(api, Selectors::default(), stop.clone()), wake);
        let (nodes, of_nodes) =
            (objects::watch(client, Selectors::default(), &Arc::default(), stop), wake.clone());
        nodes.on_change(move |delta: &Delta<Node>| match delta {
            Delta::Updated { old, new } if old.is_ready() == new.is_ready() => {}
            _ => of_nodes.notify_one(),
        });
        Self {
            feeds: Feeds {
                client: client.clone(),
                definitions,
                wake: wake.clone(),
                stop: stop.clone(),
            },
            classes: Defined::new(Kind::Class),
            further_classes: further_classes.to_vec(),
            gateways: [Kind::Gateway, Kind::Set].map(Defined::new),
            routes: Kind::ROUTES.map(Defined::new),
            grants: Defined::new(Kind::Grant),
            policies: Defined::new(Kind::Policy),
            guards: GUARD_KINDS.iter().map(Defined::new).collect(),
            namespaces: objects::watch(client, Selectors::default(), wake, stop),
            nodes,
            config_maps: Named::default(),
            current_grants: grants,
            latest: None,
            is_behind: false,
        }
    }

    /// While a kind cannot be listed, the objects stay as they were: the missing ones may be those that restrict.
    pub async fn read(&mut self) -> Option<Arc<Objects>> {
        let current = self.read_all().await.map(Arc::new);
        if current.is_none() && !self.is_behind {
            tracing::warn!(
                "Gateways do not follow their objects while a kind of those cannot be listed"
            );
        }
        self.is_behind = current.is_none();
        self.latest = current.or(self.latest.take());
        self.latest.clone()
    }

    async fn read_all(&mut self) -> Option<Objects> {
        let patience = if self.is_behind { Duration::ZERO } else { SYNC_TIMEOUT };
        let Self {
            feeds,
            classes,
            gateways,
            routes,
            grants,
            policies,
            guards,
            namespaces,
            nodes,
            ..
        } = self;
        let synced =
            async { tokio::join!(feeds.definitions.synced(), namespaces.synced(), nodes.synced()) };
        tokio::time::timeout(patience, synced).await.ok()?;
        let mut all =
            Objects { namespaces: namespaces.clone(), nodes: nodes.clone(), ..Objects::default() };
        all.further_classes.clone_from(&self.further_classes);
        let former = grants.version().map(str::to_owned);
        let has_grants = feeds.follow(grants, &mut all).await;
        all.grants = Grants(grants.cache.clone());
        if grants.version() != former.as_deref() {
            self.current_grants.send_replace(all.grants.clone());
            let current = self.current_grants.clone();
            grants.cache.on_change(move |_| current.send_modify(|_| {}));
        }
        has_grants?;
        feeds.follow(classes, &mut all).await?;
        feeds.follow(policies, &mut all).await?;
        for defined in gateways.iter_mut() {
            feeds.follow(defined, &mut all).await?;
        }
        for defined in routes.iter_mut() {
            feeds.follow(defined, &mut all).await?;
        }
        (all.classes, all.policies) = (by_age(&classes.cache), by_age(&policies.cache));
        [all.gateways, all.sets] = gateways.each_ref().map(|defined| by_age(&defined.cache));
        let with_kind = |it: &Defined<Route>| {
            Vec::from_iter(it.cache.list().into_iter().map(|route| (it.kind, route)))
        };
        all.routes = routes.iter().flat_map(with_kind).collect();
        all.routes.order_by(|(_, one), (_, other)| age(&**one).cmp(&age(&**other)));
        // After the routes, so that a guard which was created before a route is hardly ever seen later.
        for defined in guards {
            let kind = defined.kind;
            feeds.feed(defined, feeds.guard_resource(kind)).await?;
            all.guards
                .extend(by_age(&defined.cache).iter().filter_map(|object| guard(kind, object)));
        }
        all.config_maps =
            self.config_maps.follow(&feeds.client, all.named_config_maps(), &feeds.wake).await;
        Some(all)
    }
}

impl Objects {
    /// Those that our Gateways and the policies name, and may read.
    fn named_config_maps(&self) -> BTreeSet<ObjectKey> {
        let mut named = HashMap::<&str, BTreeSet<ObjectKey>>::new();
        let mut count = 0;
        let ours = self.gateways.iter().filter(|it| self.serves(it));
        let of_gateways = ours.flat_map(|gateway| {
            let from = Referrer { kind: Kind::Gateway, namespace: namespace(&**gateway) };
            gateway.spec.tls.frontend.validations().map(move |it| (from, &it.ca_certificate_refs))
        });
        let of_policies = self.policies.iter().map(|policy| {
            let from = Referrer { kind: Kind::Policy, namespace: namespace(&**policy) };
            (from, &policy.spec.validation.ca_certificate_refs)
        });
        for (from, references) in of_gateways.chain(of_policies) {
            let own = named.entry(from.namespace).or_default();
            for reference in references.iter().filter(|it| it.kind_in("", "") == Some("ConfigMap"))
            {
                let key = reference.key(from.namespace);
                if count < MAX_OF_ALL
                    && own.len() < MAX_CONFIG_MAPS
                    && self.grants.check(from, ("ConfigMap", &key), &mut Vec::new()).is_ok()
                {
                    count += usize::from(own.insert(key));
                }
            }
        }
        named.into_values().flatten().collect_set()
    }
}
