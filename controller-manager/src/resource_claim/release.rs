//! Release of claims whose Pods are done.

use client::light::Pod;
use client::light::resource_claim::{Claim, Consumer, FINALIZER};
use objects::validation::names::dns1123_subdomain;
use serde_json::{Value, json};

use super::objects::{ACCOUNT, POD_CLAIM_NAME, is_done, queue_claims};
use crate::context::Context;
use crate::error::Result;
use crate::kit::owner::controller_of;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::Light;

/// Runs until cancelled.
pub async fn run(context: Context) {
    Controller::new(&context, Release).watches::<Pod>(queue_claims).run().await;
}

struct Release;

impl Reconciler for Release {
    type Object = Claim;
    const ACCOUNT: &'static str = ACCOUNT;

    async fn reconcile(&self, api: &Session, claim: &Claim) -> Result<Requeue> {
        let mut remaining = Vec::new();
        for consumer in claim.consumers() {
            if is_using(api, claim, consumer).await? {
                remaining.push(consumer);
            }
        }
        if let Some(status) = plan(claim, &remaining) {
            api.update(claim, json!({"status": status})).await?;
            if let Some(claim) = api.cache::<Claim>().find(claim.namespace(), claim.name()) {
                unprotect(api, &claim).await?;
            }
        } else if claim.is_terminating() {
            unprotect(api, claim).await?;
        } else if remaining.is_empty() && has_outlived_its_pod(api, claim) {
            api.delete(claim).await?;
        }
        Ok(None)
    }
}

/// The change of the status. An allocation without the finalizer is somebody else's, and stays.
fn plan(claim: &Claim, remaining: &[&Consumer]) -> Option<Value> {
    let has_shrunk = remaining.len() < claim.consumers().len();
    let is_unused = remaining.is_empty() && (has_shrunk || claim.is_terminating());
    if is_unused && claim.is_allocated() && claim.has_finalizer(FINALIZER) {
        return Some(json!({"reservedFor": null, "allocation": null, "devices": null}));
    }
    has_shrunk.then(|| json!({"reservedFor": remaining}))
}

async fn unprotect(api: &Session, claim: &Claim) -> Result<()> {
    if claim.is_allocated() || !claim.has_finalizer(FINALIZER) {
        return Ok(());
    }
    api.remove_finalizer(claim, FINALIZER).await
}

/// Consumers other than Pods are left to their own controllers.
async fn is_using(api: &Session, claim: &Claim, consumer: &Consumer) -> Result<bool> {
    let (name, uid) = (&*consumer.name, &*consumer.uid);
    if consumer.resource != "pods" || !consumer.api_group.is_empty() {
        return Ok(true);
    }
    Ok(match api.cache::<Pod>().find(claim.namespace(), name) {
        Some(pod) if pod.uid() == uid => !is_done(&pod),
        // The name is anybody's text, and becomes part of a URL.
        _ if !dns1123_subdomain(name).is_empty() => false,
        // The cache may not have a new Pod yet.
        _ => api.live::<Pod>(claim.namespace(), name).await?.is_some_and(|pod| pod.uid() == uid),
    })
}

/// The garbage collector takes the claims of deleted Pods, but not those of finished ones.
fn has_outlived_its_pod(api: &Session, claim: &Claim) -> bool {
    claim.annotation(POD_CLAIM_NAME).is_some()
        && controller_of(&claim.metadata).is_some_and(|owner| {
            let pod = api.cache::<Pod>().find(claim.namespace(), &owner.name);
            pod.is_some_and(|pod| pod.uid() == owner.uid && is_done(&pod))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_consumer_takes_the_schedulers_allocation_with_it() {
        let freed = json!({"reservedFor": null, "allocation": null, "devices": null});
        for (finalizer, remaining, expected) in [
            (FINALIZER, 2, None),
            (FINALIZER, 1, Some(json!({"reservedFor": [{"name": "a"}]}))),
            (FINALIZER, 0, Some(freed)),
            ("other", 0, Some(json!({"reservedFor": []}))),
        ] {
            let mut claim = Claim::default();
            let status = json!({"allocation": {}, "reservedFor": [{"name": "a"}, {"name": "b"}]});
            claim.status = serde_json::from_value(status).unwrap();
            claim.metadata.finalizers = Some(vec![finalizer.to_owned()]);
            assert_eq!(plan(&claim, &Vec::from_iter(&claim.consumers()[..remaining])), expected);
        }
    }
}
