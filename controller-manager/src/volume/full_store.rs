//! The removal of deleted claims' files while the store is full.
//!
//! The controllers cannot do that: they first write the volume's phase, and a leader has to renew its Lease.
//! They find the directory gone once the store has space.

use client::light::{Claim, Pod, Volume};
use kube::Client;
use serde_json::json;

use super::local::NAME;
use super::{LocalVolumes, PROVISIONED_BY};
use crate::error::{Error, Result, found};
use crate::kit::Collection;
use crate::objects::Light;
use crate::storage_protection::{CLAIM_FINALIZER, mounts};

impl LocalVolumes {
    /// Removes the directories on this host that the controllers would. Needs no space in the store, and goes on
    /// after a failure.
    pub async fn free_deleted(&self, admin: &Client) -> Result<()> {
        let volumes: Vec<Volume> = Collection::of::<Volume>(admin, "").list().await?;
        let mut outcome = Ok(());
        for volume in volumes {
            let path = self.directory.join(volume.name());
            let named = volume.spec.host_path.as_ref().and_then(|source| source["path"].as_str());
            let is_ours = volume.annotation(PROVISIONED_BY) == Some(NAME)
                && volume.spec.persistent_volume_reclaim_policy == "Delete"
                && named == path.to_str()
                && path.exists();
            let free = async {
                if is_ours && is_released(admin, &volume).await? {
                    let removed = self.remove_directory(&path).await;
                    removed.map_err(|source| Error::Directory { verb: "remove", path, source })?;
                }
                Ok(())
            };
            outcome = outcome.and(free.await);
        }
        outcome
    }
}

/// True if the volume's claim is gone. One that only waits for the end of its protection is removed.
async fn is_released(admin: &Client, volume: &Volume) -> Result<bool> {
    let Some(named) = volume.spec.claim_ref.as_ref().filter(|named| !named.uid.is_empty()) else {
        return Ok(false);
    };
    let claims = Collection::of::<Claim>(admin, &named.namespace);
    let claim = found(claims.read::<Claim>(&named.name).await)?;
    let Some(claim) = claim.filter(|claim| claim.uid() == named.uid) else { return Ok(true) };
    let finalizers = claim.metadata.finalizers.as_deref().unwrap_or_default();
    if !claim.is_terminating() || finalizers != [CLAIM_FINALIZER] {
        return Ok(false);
    }
    let (pods, mut is_used) = (Collection::of::<Pod>(admin, &named.namespace), false);
    pods.for_each(|pod: Pod| is_used |= mounts(&pod, &named.name)).await?;
    if !is_used {
        // Without its last finalizer the object is removed, which a full store accepts.
        let version = &claim.metadata.resource_version;
        let patch = json!({"metadata": {"resourceVersion": version, "finalizers": null}});
        claims.patch_metadata(&named.name, patch).await?;
    }
    Ok(!is_used)
}
