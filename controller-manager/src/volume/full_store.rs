//! The removal of deleted claims' files while the store is full.
//!
//! The controllers cannot do that: they first write the volume's phase, which a full store refuses.
//! They find the directory gone once the store has space.

use base::task::BoxFuture;
use client::light::{Claim, Volume};
use kube::Client;

use super::local::NAME;
use super::{LocalVolumes, PROVISIONED_BY};
use crate::error::{Error, Result, found};
use crate::kit::Collection;
use crate::objects::Light;

impl LocalVolumes {
    /// Removes the directories on this host that the controllers would. Needs no space in the store, and goes on
    /// after a failure.
    pub fn free_deleted<'a>(&'a self, admin: &'a Client) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let volumes: Vec<Volume> = Collection::of::<Volume>(admin, "").list().await?;
            let mut outcome = Ok(());
            for volume in volumes {
                let path = self.directory.join(volume.name());
                let named =
                    volume.spec.host_path.as_ref().and_then(|source| source["path"].as_str());
                let is_ours = volume.annotation(PROVISIONED_BY) == Some(NAME)
                    && volume.spec.persistent_volume_reclaim_policy == "Delete"
                    && named == path.to_str()
                    && path.exists();
                let free = async {
                    if is_ours && is_released(admin, &volume).await? {
                        let removed = self.remove_directory(&path).await;
                        removed.map_err(|source| Error::Directory {
                            verb: "remove",
                            path,
                            source,
                        })?;
                    }
                    Ok(())
                };
                outcome = outcome.and(free.await);
            }
            outcome
        })
    }
}

/// True if the volume's claim is gone.
async fn is_released(admin: &Client, volume: &Volume) -> Result<bool> {
    let Some(named) = volume.spec.claim_ref.as_ref().filter(|named| !named.uid.is_empty()) else {
        return Ok(false);
    };
    let claims = Collection::of::<Claim>(admin, &named.namespace);
    let claim = found(claims.read::<Claim>(&named.name).await)?;
    Ok(claim.is_none_or(|claim| claim.uid() != named.uid))
}
