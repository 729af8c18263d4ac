//! The [`Registry`]: its parts, and look-up of resources.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use resources::Status;
use resources::resource::Resource;
use serde_json::Value;
use store_contract::{KeyValue, Store};
use tokio::sync::{Mutex, Notify};

use super::event_lease::EventLeases;
use super::plugins::Admission;
use super::storage::Storage;
use super::{Kind, Served};
use crate::api_service::Remote;
use crate::cache::{Caches, DamagedObject, Reflector, ReflectorError, ResourceCache, read_value};
use crate::clock::SharedSources;
use crate::kinds::service::{Holdings, ServiceNetwork};
use crate::permission::Authorizer;

/// Maximum time that a request waits for the caches to reach a revision, as upstream.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);

/// Reads and writes objects, for all protocols.
pub struct Registry {
    served: Arc<ArcSwap<Served>>,
    /// Locked while the set of resources changes.
    rows: Mutex<Rows>,
    /// Wakes the keeper of the local APIServices.
    pub rows_changed: Notify,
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
struct Rows {
    built_in: Vec<Arc<Resource>>,
    custom: Vec<Arc<Resource>>,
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
            rows: Mutex::new(Rows { built_in: rows.to_vec(), custom: Vec::new() }),
            rows_changed: Notify::new(),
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
        let mut rows = self.rows.lock().await;
        rows.built_in = built_in;
        self.change(&rows).await
    }

    /// The same for custom resources.
    pub async fn serve_custom(&self, custom: Vec<Arc<Resource>>) -> Result<(), ReflectorError> {
        let mut rows = self.rows.lock().await;
        rows.custom = custom;
        self.change(&rows).await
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

    async fn change(&self, rows: &Rows) -> Result<(), ReflectorError> {
        // A definition cannot replace a built-in resource.
        let is_built_in = |custom: &Resource| {
            rows.built_in.iter().any(|row| row.group == custom.group && row.plural == custom.plural)
        };
        let custom = rows.custom.iter().filter(|row| !is_built_in(row));
        let rows: Vec<Arc<Resource>> = rows.built_in.iter().chain(custom).cloned().collect();
        let caches = caches_of(&rows, &self.reflector.caches());
        let served = self.served().with_rows(rows, &caches);
        let published = self.served.clone();
        let publish = Box::new(move || published.store(Arc::new(served)));
        self.reflector.replace_caches(caches, publish).await?;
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
    for row in stored.chain(rows) {
        caches.entry(ResourceCache::prefix_of(row)).or_insert_with_key(|prefix| {
            let known = present.get(prefix).filter(|known| known.fits(row)).cloned();
            known.unwrap_or_else(|| Arc::new(ResourceCache::new(row.clone())))
        });
    }
    caches
}
