//! The controller that binds claims to volumes.

use client::light::{Claim, StorageClass, Volume};
use client::{Cache, ObjectKey};
use serde_json::json;

use super::plan::{Step, plan};
use super::release;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Queue, Reconciler, Requeue, Session};
use crate::objects::Light;

/// Runs until cancelled.
pub async fn run(context: Context) {
    let (claims, of_classes) = (context.caches.claims.clone(), context.caches.claims.clone());
    let binder = Controller::new(&context, Binder)
        .watches::<Volume>(move |delta, queue| {
            let volume = delta.object();
            match &volume.spec.claim_ref {
                Some(claim) => queue.add(ObjectKey::new(&claim.namespace, &claim.name)),
                None => queue_seekers(&claims, volume.name(), queue),
            }
        })
        .watches::<StorageClass>(move |_, queue| queue_seekers(&of_classes, "", queue));
    tokio::join!(binder.run(), release::run(&context));
}

/// Queues the claims that name no volume, or this one.
fn queue_seekers(claims: &Cache<Claim>, volume: &str, queue: &Queue) {
    for claim in claims.list() {
        if ["", volume].contains(&claim.spec.volume_name.as_str()) {
            queue.add(ObjectKey::of(&*claim));
        }
    }
}

struct Binder;

impl Reconciler for Binder {
    type Object = Claim;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const SOURCE: &'static str = super::SOURCE;
    /// More would compete for the same best volume.
    const WORKERS: usize = 1;

    async fn reconcile(&self, api: &Session, claim: &Claim) -> Result<Requeue> {
        match plan(claim, &api.cache(), &api.cache()) {
            Step::Nothing => {}
            Step::UpdateVolume(volume, change) => api.update(&*volume, change).await?,
            Step::UpdateClaim(change) => api.update(claim, change).await?,
            Step::Wait(reason, message) => api.normal(claim, reason, &message),
            Step::Warn(reason, message) => api.warning(claim, reason, &message),
            Step::Lose(reason, message) => {
                let status = json!({"phase": "Lost", "accessModes": null, "capacity": null});
                api.update(claim, json!({"status": status})).await?;
                api.warning(claim, reason, message);
            }
        }
        Ok(None)
    }
}
