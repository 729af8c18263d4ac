//! Names that an undo or a restore keeps for itself while it replaces a stand-in.
//!
//! A controller next to the store's leader learns of a deletion before the server that has asked for it, and can take
//! the name again every time. So other creations of a reserved name wait. A reservation is a Lease, which every server
//! sees before the deletion.

use std::sync::Arc;
use std::time::Duration;

use apiserver_core::admission::Operation;
use apiserver_core::cache::Entry;
use apiserver_core::registry::{DeleteOptions, Kind, Registry, Write, WriteOptions, own_write};
use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use jiff::Timestamp;
use objects::fields::text;
use resources::Status;
use resources::status::Reason;
use serde_json::{Value, json};

pub(super) const GROUP: &str = "coordination.k8s.io";
pub(super) const LEASES: &str = "leases";
const NAMESPACE: &str = "kube-system";
const PREFIX: &str = "coracle-undo-";
/// Age at which the reservation of an interrupted request no longer counts.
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
        remove(registry, &leases, &name).await?;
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
        if let Err(status) = remove(registry, &self.leases, &self.name).await {
            tracing::warn!(error = %status.message, "a name stays reserved until its Lease expires");
        }
    }
}

fn lease_name(key: &[u8]) -> String {
    format!("{PREFIX}{}", data_encoding::HEXLOWER.encode(&digest(&SHA256, key).as_ref()[..16]))
}

/// The Leases of all reservations, including expired ones.
pub(super) fn all(leases: &Kind) -> Vec<Arc<Entry>> {
    let prefix = Bytes::from(leases.suffix(NAMESPACE, PREFIX));
    let objects = leases.cache.snapshot(0).objects;
    let own = objects.range(prefix.clone()..).take_while(|(key, _)| key.starts_with(&prefix));
    own.map(|(_, entry)| entry.clone()).collect()
}

fn is_in_force(registry: &Registry, leases: &Kind, name: &str) -> Result<bool, Status> {
    let Some(lease) = leases.cached(NAMESPACE, name)? else { return Ok(false) };
    let created: Timestamp = text(&lease, "metadata.creationTimestamp").parse().unwrap_or_default();
    Ok(registry.sources.now().as_second().abs_diff(created.as_second()) < LIFE_SECONDS)
}

async fn remove(registry: &Registry, leases: &Kind, name: &str) -> Result<(), Status> {
    let identity = own_write::identity();
    let options = WriteOptions::default();
    let scope = own_write::scope(leases, (NAMESPACE, name), "", &identity, &options);
    let deleted = registry.delete(&scope, &DeleteOptions::default(), &mut Vec::new()).await;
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

/// Waits until the name is free. Also removes expired Leases, because any Lease sends all writes through this check.
pub(super) async fn wait(registry: &Registry, leases: &Kind, name: &str) -> Result<(), Status> {
    while is_in_force(registry, leases, name)? {
        tokio::time::sleep(PAUSE).await;
    }
    for entry in all(leases) {
        if !is_in_force(registry, leases, entry.name())?
            && let Err(status) = Box::pin(remove(registry, leases, entry.name())).await
        {
            tracing::warn!(error = %status.message, "an expired reservation's Lease stays");
        }
    }
    Ok(())
}
