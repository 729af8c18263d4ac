//! The provisioner's orders to other nodes. [`client::local_volume`] describes the exchange.

use client::Delta;
use client::light::{Claim, Node, Volume};
use client::local_volume::{self, PREFIX, Step};
use local_volumes::{OFFERED_AT, SHARED_BY};

use super::live;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::Light;

/// True once the node has done `order`, which is `Create`, `Place` or `Delete`. Until then it stands in the Node.
pub async fn is_done(api: &Session, node: &Node, volume: &str, order: Step) -> Result<bool> {
    let step = local_volume::steps(&node.metadata).find(|(name, _)| *name == volume);
    match (order, step.map(|(_, step)| step)) {
        (Step::Create | Step::Place, Some(Step::Created)) | (Step::Delete, Some(Step::Deleted)) => {
            Ok(true)
        }
        (_, Some(Step::Create | Step::Delete)) | (Step::Place, Some(Step::Place)) => Ok(false),
        _ => {
            let patch = local_volume::patch(&node.metadata, [(volume, Some(order))]);
            api.merge(node, patch).await.map(|_| false)
        }
    }
}

/// True if a change of a Node may let a claim or a volume go on.
pub fn has_news(delta: &Delta<Node>) -> bool {
    let Delta::Updated { old, new } = delta else { return true };
    old.metadata.annotations != new.metadata.annotations
}

/// Removes answers that are no longer needed. Runs until cancelled.
pub async fn run(context: &Context) {
    Controller::new(context, Tidier)
        .watches::<Volume>(|_, api| api.queue_matching(Tidier::concerns))
        .watches::<Claim>(|_, api| api.queue_matching(Tidier::concerns))
        .run()
        .await;
}

struct Tidier;

impl Reconciler for Tidier {
    type Object = Node;
    const ACCOUNT: &'static str = super::ACCOUNT;

    fn concerns(node: &Node) -> bool {
        local_volume::steps(&node.metadata).next().is_some()
    }

    async fn reconcile(&self, api: &Session, node: &Node) -> Result<Requeue> {
        let claims = api.cache::<Claim>().list();
        // The volumes that are to go because the caches have neither their object nor their claim.
        let mut unclaimed = Vec::new();
        let mut changes: Vec<_> = local_volume::steps(&node.metadata)
            .filter_map(|(name, step)| {
                let volume = api.cache::<Volume>().find("", name);
                if volume.as_deref().is_some_and(super::placement::is_awaited) {
                    return None;
                }
                let is_here = volume.as_ref().map(|volume| volume.only_host() == Some(node.name()));
                let has =
                    |key: &str| volume.as_ref().is_some_and(|it| it.annotation(key).is_some());
                if has(OFFERED_AT) && is_here == Some(true) {
                    return None;
                }
                // A node that has answered an offer too late has nothing of its own to remove.
                if has(SHARED_BY) && is_here == Some(false) {
                    return Some((name, None));
                }
                let uid = name.strip_prefix(PREFIX);
                let next = next(step, is_here, claims.iter().any(|one| Some(one.uid()) == uid));
                if next == Some(step) {
                    return None;
                }
                if next == Some(Step::Delete) && volume.is_none() {
                    unclaimed.push(name);
                }
                Some((name, next))
            })
            .collect();
        if !unclaimed.is_empty() {
            let claimed = live::claimed_names(api).await?;
            changes.retain(|(name, _)| !(unclaimed.contains(name) && claimed.contains(*name)));
        }
        if !changes.is_empty() {
            api.merge(node, local_volume::patch(&node.metadata, changes)).await?;
        }
        Ok(None)
    }
}

/// The step that should stand in a Node. `is_here` tells where the PersistentVolume is, if it exists.
fn next(step: Step, is_here: Option<bool>, has_claim: bool) -> Option<Step> {
    match (step, is_here) {
        (Step::Created, Some(true)) | (Step::Deleted, None | Some(false)) => None,
        // No volume awaits it.
        (Step::Place, _) => None,
        (Step::Created, None) if has_claim => Some(step),
        // The claim has gone, or to another node, before it had this volume.
        (Step::Created, _) => Some(Step::Delete),
        _ => Some(step),
    }
}

#[cfg(test)]
mod tests {
    use super::Step::*;
    use super::*;

    #[test]
    fn an_answer_stays_until_the_volume_agrees_with_it() {
        for (step, is_here, has_claim, wanted) in [
            (Create, None, false, Some(Create)),
            (Created, None, true, Some(Created)),
            (Created, Some(true), true, None),
            (Created, None, false, Some(Delete)),
            (Created, Some(false), true, Some(Delete)),
            (Place, None, false, None),
            (Delete, None, false, Some(Delete)),
            (Deleted, Some(true), false, Some(Deleted)),
            (Deleted, None, false, None),
        ] {
            assert_eq!(next(step, is_here, has_claim), wanted, "{step:?} {is_here:?} {has_claim}");
        }
    }
}
