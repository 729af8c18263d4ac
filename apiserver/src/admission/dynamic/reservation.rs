//! Names that an undo or a restore keeps for itself while it replaces a stand-in.
//!
//! A controller next to the store's leader learns of a deletion before the server that has asked for it, and can take
//! the name again every time. So other creations of a reserved name wait. A reservation is a Lease, which every server
//! sees before the deletion.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use apiserver_core::admission::Operation;
use apiserver_core::cache::{Entry, Index, Indexed, ResourceCache};
use apiserver_core::registry::{
    DeleteOptions, Kind, Preconditions, Registry, Served, Write, WriteOptions, own_write,
};
use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use jiff::Timestamp;
use objects::fields::text;
use resources::Status;
use resources::status::Reason;
use serde_json::{Value, json};

const GROUP: &str = "coordination.k8s.io";
const LEASES: &str = "leases";
const NAMESPACE: &str = "kube-system";
const PREFIX: &str = "coracle-undo-";
const HASH_BYTES: usize = 16;
/// Age at which a reservation no longer counts. None is renewed: it has to outlast only one wait for a stand-in's
/// removal, which ends after a third of this.
const LIFE_SECONDS: u64 = 30;
const PAUSE: Duration = Duration::from_millis(20);

pub struct Reservation {
    leases: Arc<Kind>,
    name: String,
}

impl Reservation {
    /// Reserves the name of the object with this key.
    pub async fn take(registry: &Registry, key: &[u8]) -> Result<Self, Status> {
        let leases = registry.resource(GROUP, LEASES).ok_or_else(Status::no_such_resource)?;
        let name = lease_name(key);
        // An interrupted request may have left a Lease that is about to expire.
        remove(registry, &leases, &name, None).await?;
        let lease = json!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": {"namespace": NAMESPACE, "name": name},
            "spec": {"leaseDurationSeconds": LIFE_SECONDS},
        });
        let identity = own_write::identity();
        let options = WriteOptions::default();
        let scope = own_write::scope(&leases, (NAMESPACE, name.as_str()), "", &identity, &options);
        let created = registry.create(&scope, lease, &mut Vec::new()).await;
        match created {
            Err(status) if status.reason != Reason::AlreadyExists => Err(status),
            Err(_) | Ok(_) => Ok(Self { leases, name }),
        }
    }

    pub async fn release(self, registry: &Registry) {
        if let Err(status) = remove(registry, &self.leases, &self.name, None).await {
            tracing::warn!(error = %status.message, "a name stays reserved until its Lease expires");
        }
    }
}

fn lease_name(key: &[u8]) -> String {
    format!(
        "{PREFIX}{}",
        data_encoding::HEXLOWER.encode(&digest(&SHA256, key).as_ref()[..HASH_BYTES])
    )
}

fn is_lease_name(name: &str) -> bool {
    name.strip_prefix(PREFIX).is_some_and(|hash| {
        hash.len() == 2 * HASH_BYTES && hash.bytes().all(|digit| digit.is_ascii_hexdigit())
    })
}

fn is_in_force(registry: &Registry, lease: &Value) -> bool {
    let created: Timestamp = text(lease, "metadata.creationTimestamp").parse().unwrap_or_default();
    registry.sources.now().as_second().abs_diff(created.as_second()) < LIFE_SECONDS
}

async fn remove(
    registry: &Registry,
    leases: &Kind,
    name: &str,
    uid: Option<String>,
) -> Result<(), Status> {
    let identity = own_write::identity();
    let options = WriteOptions::default();
    let scope = own_write::scope(leases, (NAMESPACE, name), "", &identity, &options);
    let preconditions = Preconditions { uid, resource_version: None };
    let deletion = DeleteOptions { preconditions, ..DeleteOptions::default() };
    let deleted = registry.delete(&scope, &deletion, &mut Vec::new()).await;
    own_write::unless_gone(deleted.map(drop))
}

/// The name of the Lease that would hold up this write. The creations of an undo or a restore have none.
pub(super) fn lease_for(write: Write<'_>, object: Option<&Value>) -> Option<String> {
    let scope = write.scope;
    let takes_name = matches!(write.operation, Operation::Create)
        && scope.subresource.is_empty()
        && !scope.options.dry_run
        && scope.origin.former.is_none();
    let name = text(object.filter(|_| takes_name)?, "metadata.name");
    Some(lease_name(&scope.kind.key(scope.namespace, name)))
}

/// The names of the reservations' Leases, including expired ones.
#[derive(Default)]
struct LeaseNames(BTreeSet<String>);

impl Indexed for LeaseNames {
    fn insert(&mut self, _: &ResourceCache, _: &Bytes, entry: &Arc<Entry>) {
        if entry.namespace() == NAMESPACE && is_lease_name(entry.name()) {
            self.0.insert(entry.name().to_owned());
        }
    }

    fn remove(&mut self, _: &ResourceCache, _: &Bytes, entry: &Entry) {
        if entry.namespace() == NAMESPACE {
            self.0.remove(entry.name());
        }
    }
}

/// All reservations. Every write asks whether there is one, so an index answers that.
pub(super) struct Reservations {
    leases: Arc<Kind>,
    names: Index<LeaseNames>,
}

impl Reservations {
    pub fn new(served: &Served) -> Option<Self> {
        let leases = served.resource(GROUP, LEASES).cloned()?;
        Some(Self { names: Index::new(leases.cache.clone()), leases })
    }

    pub fn is_empty(&self) -> bool {
        self.names.with(|names| names.0.is_empty())
    }

    /// Waits until the Lease with this name is gone or has expired.
    pub async fn wait(&self, registry: &Registry, name: &str) -> Result<(), Status> {
        let all = self.names.with(|names| names.0.clone());
        // A Lease that stayed would send all writes through dynamic admission for ever.
        for lease in all {
            if let Err(status) = Box::pin(self.remove_if_expired(registry, &lease)).await
                && status.reason != Reason::Conflict
            {
                tracing::warn!(error = %status.message, "an expired reservation's Lease stays");
            }
        }
        while self.leases.cached(NAMESPACE, name)?.is_some_and(|it| is_in_force(registry, &it)) {
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Fails with a conflict if a repeated undo has just reserved the name again.
    async fn remove_if_expired(&self, registry: &Registry, name: &str) -> Result<(), Status> {
        let lease = self.leases.cached(NAMESPACE, name)?;
        let Some(expired) = lease.filter(|it| !is_in_force(registry, it)) else { return Ok(()) };
        let uid = text(&expired, "metadata.uid").to_owned();
        remove(registry, &self.leases, name, Some(uid)).await
    }
}
