//! Reads past the caches, for the provisioner's steps that a stale cache would make wrong.
//!
//! A server that comes back from a pause provisions for a moment beside its successor, and its caches catch up one by
//! one. So it may see the successor's work in a Node or on the disk before it sees the claim or the volume.

use std::collections::HashSet;

use client::light::{Claim, Volume};
use client::local_volume::PREFIX;

use crate::error::Result;
use crate::kit::Session;
use crate::kit::dynamic::Item;
use crate::objects::Light;

/// The names that the provisioner gives to the volumes of all present claims.
pub async fn claimed_names(api: &Session) -> Result<HashSet<String>> {
    let mut names = HashSet::new();
    let note = |claim: Item| {
        names.extend(claim.metadata.uid.map(|uid| format!("{PREFIX}{uid}")));
    };
    api.objects::<Claim>("").for_each_item(note).await?;
    Ok(names)
}

/// True if the PersistentVolume exists, and is to keep its data.
pub async fn is_wanted(api: &Session, volume: &str) -> Result<bool> {
    let present = api.live::<Volume>("", volume).await?;
    Ok(present.is_some_and(|it| !it.is_due_for_deletion()))
}

/// The present state of a PersistentVolume whose data is to go. `None` if it has been kept or deleted since.
pub async fn due_for_deletion(api: &Session, cached: &Volume) -> Result<Option<Volume>> {
    let present = api.live::<Volume>("", cached.name()).await?;
    Ok(present.filter(|it| it.uid() == cached.uid() && it.is_due_for_deletion()))
}
