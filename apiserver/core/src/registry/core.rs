//! The [`Registry`]: its parts, and look-up of resources.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use base::order::Order;
use imbl::OrdMap;
use resources::Status;
use resources::custom_resource::definition::priority;
use resources::resource::Resource;
use serde_json::Value;
use store_contract::{KeyValue, Store};
use tokio::sync::{Mutex, Notify, watch};

use super::event_lease::EventLeases;
use super::plugins::Admission;
use super::storage::Storage;
use super::{DefinitionProgress, Kind, Served};
use crate::api_service::Remote;
use crate::cache::{Caches, DamagedObject, Reflector, ReflectorError, ResourceCache, read_value};
use crate::clock::SharedSources;
use crate::kinds::service::{Holdings, ServiceNetwork};
use crate::permission::Authorizer;

/// Maximum time that a request waits for the caches to reach a revision, as upstream.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);

/// Loads of new caches that an interruption of the store's watch may spoil before that is an error.
const LOAD_ATTEMPTS: usize = 3;

/// Reads and writes objects, for all protocols.
pub struct Registry {
    served: Arc<ArcSwap<Served>>,
    /// Locked while the set of resources changes, but not while their objects are loaded.
    rows: Mutex<Rows>,
    /// Wakes the keeper of the local APIServices.
    pub rows_changed: Notify,
    pub definition_progress: watch::Sender<DefinitionProgress>,
    pub storage: Storage,
    pub reflector: Arc<Reflector>,
    pub sources: SharedSources,
    /// For permissions that admission plug-ins check beyond those of the chain.
    pub authorizer: Arc<dyn Authorizer>,
    pub(super) admission: Admission,
    pub network: ServiceNetwork,
    pub(super) holdings: Holdings,
    pub(super) event_leases: EventLeases,
    pub head_start: Duration,
    /// Takes the calls of all webhooks that name a Service.
    pub webhook_route: Option<SocketAddr>,
}

/// The served resources.
#[derive(Clone)]
struct Rows {
    built_in: Vec<Arc<Resource>>,
    /// By the name of their definition.
    custom: OrdMap<String, Vec<Arc<Resource>>>,
}

impl Rows {
    /// A definition cannot replace a built-in resource.
    fn is_built_in(&self, custom: &Resource) -> bool {
        self.built_in.iter().any(|row| row.group == custom.group && row.plural == custom.plural)
    }

    /// In the order of discovery, which has custom groups by name, and their best version first.
    fn all(&self) -> Vec<Arc<Resource>> {
        let mut custom: Vec<_> =
            self.custom.values().flatten().filter(|row| !self.is_built_in(row)).collect();
        custom.order_by(|a, b| {
            if a.group == b.group && a.version != b.version {
                return (priority(&b.version), &a.plural).cmp(&(priority(&a.version), &b.plural));
            }
            (&a.group, &a.plural).cmp(&(&b.group, &b.plural))
        });
        self.built_in.iter().chain(custom).cloned().collect()
    }
}

impl Registry {
    /// `address` (`host:port`) is shown to clients by `/api`. `reflector` makes the task that fills the
    /// caches; unlike `store`, it reads below the encryption.
    pub fn new(
        rows: &[Arc<Resource>],
        (store, reflector): (Arc<dyn Store>, impl FnOnce(Caches) -> Reflector),
        network: ServiceNetwork,
        sources: SharedSources,
        authorizer: Arc<dyn Authorizer>,
        address: String,
        admission: impl FnOnce(&Served) -> Admission,
    ) -> Self {
        let caches = caches_of(rows, &Caches::new());
        let served = Served::at(address).with_rows(rows.to_vec(), &caches);
        Self {
            admission: admission(&served),
            served: Arc::new(ArcSwap::from_pointee(served)),
            rows: Mutex::new(Rows { built_in: rows.to_vec(), custom: OrdMap::new() }),
            rows_changed: Notify::new(),
            definition_progress: watch::Sender::default(),
            storage: Storage::new(store.clone()),
            reflector: Arc::new(reflector(caches)),
            event_leases: EventLeases::new(store, sources.clone()),
            holdings: Holdings::default(),
            head_start: Duration::ZERO,
            webhook_route: None,
            sources,
            authorizer,
            network,
        }
    }

    /// Serves these resources from now on, and no others but custom ones. Objects that the store
    /// already has are loaded first; watches of resources that are gone end.
    pub async fn serve(&self, built_in: Vec<Arc<Resource>>) -> Result<(), ReflectorError> {
        let edit = |rows: &mut Rows| rows.built_in.clone_from(&built_in);
        let mut rows = self.rows.lock().await.clone();
        edit(&mut rows);
        self.change(&rows.all(), &edit).await
    }

    /// The same for the resources of these definitions, by their names; one that is gone has none. Calls for different
    /// definitions may run at once.
    pub async fn serve_custom(
        &self,
        definitions: &BTreeMap<String, Vec<Arc<Resource>>>,
    ) -> Result<(), ReflectorError> {
        let edit = |rows: &mut Rows| {
            for (name, custom) in definitions {
                if custom.is_empty() {
                    rows.custom.remove(name);
                } else {
                    rows.custom.insert(name.clone(), custom.clone());
                }
            }
        };
        let mut rows = self.rows.lock().await.clone();
        rows.custom.clear();
        edit(&mut rows);
        self.change(&rows.all(), &edit).await
    }

    pub async fn serve_own_metrics(&self) {
        let _rows = self.rows.lock().await;
        self.served.store(Arc::new(self.served().with_own_metrics()));
    }

    /// Shows this address (`host:port`) to clients from now on.
    pub async fn serve_at(&self, address: String) {
        if self.served().address() != address {
            let _rows = self.rows.lock().await;
            self.served.store(Arc::new(self.served().with_address(address)));
        }
    }

    /// Sets or removes the aggregated API of an APIService.
    pub async fn serve_remote(&self, name: &str, remote: Option<Remote>) {
        let _rows = self.rows.lock().await;
        self.served.store(Arc::new(self.served().with_remote(name, remote)));
    }

    /// Loads the caches that `needed` lack, and then serves the edited rows.
    async fn change(
        &self,
        needed: &[Arc<Resource>],
        edit: &(dyn Fn(&mut Rows) + Sync),
    ) -> Result<(), ReflectorError> {
        let mut attempt = 1;
        loop {
            match self.try_change(needed, edit).await {
                Err(ReflectorError::Interrupted) if attempt < LOAD_ATTEMPTS => attempt += 1,
                changed => return changed,
            }
        }
    }

    async fn try_change(
        &self,
        needed: &[Arc<Resource>],
        edit: &(dyn Fn(&mut Rows) + Sync),
    ) -> Result<(), ReflectorError> {
        let present = self.reflector.caches();
        let mut new = caches_of(needed, &present);
        new.retain(|prefix, cache| present.get(prefix).is_none_or(|it| !Arc::ptr_eq(it, cache)));
        // Or caches that are retired meanwhile would stay in memory.
        drop(present);
        let loaded = self.reflector.load_caches(new).await?;

        let mut rows = self.rows.lock().await;
        let mut edited = rows.clone();
        edit(&mut edited);
        let mut filled = Caches::clone(&self.reflector.caches());
        filled.extend(loaded.caches.clone());
        let all = edited.all();
        let caches = caches_of(&all, &filled);
        let served = self.served().with_rows(all, &caches);
        let published = self.served.clone();
        let publish = Box::new(move || published.store(Arc::new(served)));
        self.reflector.replace_caches(caches, loaded, publish).await?;
        *rows = edited;
        self.rows_changed.notify_one();
        Ok(())
    }

    /// The current set of resources.
    pub fn served(&self) -> Arc<Served> {
        self.served.load_full()
    }

    pub fn kind(&self, group: &str, version: &str, plural: &str) -> Option<Arc<Kind>> {
        self.served.load().kind(group, version, plural).cloned()
    }

    /// A resource by group and plural, in its stored version.
    pub fn resource(&self, group: &str, plural: &str) -> Option<Arc<Kind>> {
        self.served.load().resource(group, plural).cloned()
    }

    /// An object of the core group, from the store.
    pub async fn read_core(
        &self,
        plural: &str,
        namespace: &str,
        name: &str,
    ) -> Result<Value, Status> {
        let kind = self.kind("", "v1", plural).ok_or_else(Status::no_such_resource)?;
        super::parse(&kind.row, &read_value(&self.stored(&kind, namespace, name).await?)?)
    }

    /// An object as the store has it now; 404 if there is none.
    pub async fn stored(
        &self,
        kind: &Kind,
        namespace: &str,
        name: &str,
    ) -> Result<KeyValue, Status> {
        let stored = self.storage.get(&kind.key(namespace, name)).await?;
        stored.ok_or_else(|| Status::not_found(kind.target(name)))
    }

    /// An object from the cache of its resource.
    pub fn cached(
        &self,
        group: &str,
        plural: &str,
        namespace: &str,
        name: &str,
    ) -> Result<Option<Value>, DamagedObject> {
        self.resource(group, plural).map_or(Ok(None), |kind| kind.cached(namespace, name))
    }

    /// Waits until the caches have everything that this process has acknowledged, so that admission
    /// does not refuse a pod for a namespace that was just created.
    pub async fn catch_up(&self) -> Result<(), Status> {
        self.wait_for(self.storage.known_revision()).await
    }

    /// Waits until the caches have everything up to `revision`; 504 on timeout. If the revision exists,
    /// the wait goes on while they advance.
    pub async fn wait_for(&self, revision: i64) -> Result<(), Status> {
        loop {
            let before = self.reflector.revision();
            if before >= revision || self.reflector.reached(revision, CATCH_UP_TIMEOUT).await {
                return Ok(());
            }
            let current = self.reflector.revision();
            if current == before || revision > self.storage.known_revision() {
                return Err(Status::too_large_resource_version(revision, current));
            }
        }
    }
}

/// A cache for each storage prefix, of `present` where it has one. Rows with the same prefix (two
/// versions of one resource) share a cache.
fn caches_of(rows: &[Arc<Resource>], present: &Caches) -> Caches {
    let mut caches = Caches::new();
    // The stored version decides what is indexed.
    let stored = rows.iter().filter(|row| row.conversion.is_none());
    let views = rows.iter().filter(|row| row.conversion.is_some());
    for row in stored.chain(views) {
        caches.entry(ResourceCache::prefix_of(row)).or_insert_with_key(|prefix| {
            let known = present.get(prefix).filter(|known| known.fits(row)).cloned();
            known.unwrap_or_else(|| Arc::new(ResourceCache::new(row.clone())))
        });
    }
    caches
}
