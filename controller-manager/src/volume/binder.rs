//! The controller that binds claims to volumes.

use client::cache::Term;
use client::light::{Claim, StorageClass, Volume};
use serde_json::json;

use super::plan::{Step, plan};
use super::release;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::Light;

/// Runs until cancelled.
pub async fn run(context: Context) {
    let binder = Controller::new(&context, Binder)
        .watches::<Volume>(|delta, api| match &delta.object().spec.claim_ref {
            Some(claim) => api.queue(&claim.namespace, &claim.name),
            None => queue_seekers(api, delta.object().name()),
        })
        .watches::<StorageClass>(|_, api| queue_seekers(api, ""));
    tokio::join!(binder.run(), release::run(&context));
}

/// Queues the claims that name no volume, or this one.
fn queue_seekers(api: &Session, volume: &str) {
    let by_volume = |claim: &Claim| vec![Term::of(&claim.spec.volume_name)];
    for name in ["", volume] {
        api.queue_with::<Claim>(by_volume, Term::of(name));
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
