//! The provisioner's orders to other nodes. [`client::local_volume`] describes the exchange.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex};

use client::light::{Claim, Node, Volume};
use client::local_volume::{self, PREFIX, Step};
use client::{Delta, ObjectKey};
use local_volumes::{OFFERED_AT, SHARED_BY};

use super::live;
use super::order_queue::{OrderQueue, WRITE_INTERVAL};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{CachedObject, Controller, Reconciler, Requeue, Session, lock};
use crate::objects::Light;

/// The queues of all nodes. Clones share them.
#[derive(Clone, Default)]
pub struct Orders(Arc<Mutex<HashMap<String, OrderQueue>>>);

pub struct Order<'a> {
    pub volume: &'a str,
    /// The namespace of the volume's claim, whose share of the Node the order takes.
    pub namespace: &'a str,
    /// `Create`, `Place` or `Delete`.
    pub step: Step,
}

impl<'a> Order<'a> {
    pub fn for_volume(volume: &'a Volume, step: Step) -> Self {
        let claim = volume.spec.claim_ref.as_ref();
        Self { volume: volume.name(), namespace: claim.map_or("", |claim| &claim.namespace), step }
    }

    /// The progress that the Node shows. `None` if the order has yet to be written.
    fn progress(&self, node: &Node) -> Option<Progress> {
        let (_, standing) =
            local_volume::steps(&node.metadata).find(|(name, _)| *name == self.volume)?;
        match (self.step, standing) {
            (Step::Create | Step::Place, Step::Created) | (Step::Delete, Step::Deleted) => {
                Some(Progress::Done)
            }
            (Step::Place, Step::Place) => Some(Progress::Given),
            (wanted, Step::Create | Step::Delete) if wanted == standing => Some(Progress::Given),
            (_, Step::Create | Step::Delete) => Some(Progress::Waiting),
            (_, Step::Place | Step::Created | Step::Deleted) => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// It waits for another order of its volume, for room in the Node, or for the next write.
    Waiting,
    /// It stands in the Node.
    Given,
    Done,
}

/// The namespace of a volume's claim. An ordinary volume has no object until its order is done.
fn namespace_of(api: &Session, name: &str) -> Option<String> {
    if let Some(volume) = api.cache::<Volume>().find("", name) {
        return volume.spec.claim_ref.as_ref().map(|claim| claim.namespace.clone());
    }
    let uid = name.strip_prefix(PREFIX)?;
    let claim = api.cache::<Claim>().list().into_iter().find(|claim| claim.uid() == uid)?;
    Some(claim.namespace().to_owned())
}

impl Orders {
    fn with_queue<T>(
        &self,
        api: &Session,
        node: &Node,
        action: impl FnOnce(&mut OrderQueue) -> T,
    ) -> T {
        let mut queues = lock(&self.0);
        let queue = queues.entry(node.name().to_owned()).or_default();
        queue.observe(&node.metadata, |volume| namespace_of(api, volume));
        action(queue)
    }

    /// Takes an order one step further. `subject` is the object under reconciliation, whose controller has to queue it
    /// whenever the Node [has news](has_news).
    pub async fn give(
        &self,
        api: &Session,
        subject: &dyn CachedObject,
        node: &Node,
        order: Order<'_>,
    ) -> Result<Progress> {
        if let Some(progress) = order.progress(node) {
            return Ok(progress);
        }
        let now = api.now();
        let turn = self.with_queue(api, node, |queue| {
            queue
                .wish(order.volume, order.namespace, order.step, now)
                .then(|| queue.take_batch(now))
        });
        let Some(Some(batch)) = turn else {
            // Without room, wishes that nobody writes may be in the way, and no change of the Node would follow.
            api.requeue(subject, if turn.is_some() { WRITE_INTERVAL } else { 10 * WRITE_INTERVAL });
            return Ok(Progress::Waiting);
        };
        let steps = batch.iter().map(|(volume, step)| (volume.as_str(), Some(*step)));
        let written = api.merge(node, local_volume::patch(&node.metadata, steps)).await;
        if written
            .as_ref()
            .is_err_and(|error| error.status().is_none_or(|status| status.code != 409))
        {
            self.note_failure(api, node);
        }
        written.map(|_| Progress::Given)
    }

    pub fn note_failure(&self, api: &Session, node: &Node) {
        self.with_queue(api, node, OrderQueue::note_failure);
    }

    pub fn take_probe_turn(&self, api: &Session, node: &Node) -> bool {
        self.with_queue(api, node, |queue| queue.take_probe_turn(api.now()))
    }

    pub fn lacks_room(&self, api: &Session, node: &Node, order: &Order<'_>) -> bool {
        self.with_queue(api, node, |queue| queue.is_full_for(order.volume, order.namespace))
    }

    /// As [`Self::give`]. True once the node has done the order.
    pub async fn is_done(
        &self,
        api: &Session,
        subject: &dyn CachedObject,
        node: &Node,
        order: Order<'_>,
    ) -> Result<bool> {
        Ok(self.give(api, subject, node, order).await? == Progress::Done)
    }
}

/// True if a change of a Node may let a claim or a volume go on.
pub fn has_news(delta: &Delta<Node>) -> bool {
    let Delta::Updated { old, new } = delta else { return true };
    old.metadata.annotations != new.metadata.annotations
}

/// Removes answers that are no longer needed. Runs until cancelled.
pub async fn run(context: &Context, orders: Orders) {
    Controller::new(context, Tidier(orders))
        .watches::<Volume>(|_, api| api.queue_matching(Tidier::concerns))
        .watches::<Claim>(|_, api| api.queue_matching(Tidier::concerns))
        .run()
        .await;
}

struct Tidier(Orders);

impl Reconciler for Tidier {
    type Object = Node;
    const ACCOUNT: &'static str = super::ACCOUNT;

    fn concerns(node: &Node) -> bool {
        local_volume::steps(&node.metadata).next().is_some()
    }

    async fn reconcile(&self, api: &Session, node: &Node) -> Result<Requeue> {
        let claims = api.cache::<Claim>().list();
        let claim_uids: HashSet<&str> = claims.iter().map(|claim| claim.uid()).collect();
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
                // The order to bring a volume home.
                if step == Step::Place
                    && is_here == Some(true)
                    && volume.as_ref().is_some_and(|volume| volume.status.phase == "Bound")
                {
                    return None;
                }
                let has_claim =
                    name.strip_prefix(PREFIX).is_some_and(|uid| claim_uids.contains(uid));
                let next = next(step, is_here, has_claim);
                if next == Some(step) {
                    return None;
                }
                if next == Some(Step::Delete) && volume.is_none() {
                    unclaimed.push(name);
                }
                Some((name, next))
            })
            .collect();
        if !changes.is_empty()
            && !self.0.with_queue(api, node, |queue| queue.take_removal_turn(api.now()))
        {
            return Ok(Some(WRITE_INTERVAL));
        }
        if !unclaimed.is_empty() {
            let claimed = live::claimed_names(api).await?;
            changes.retain(|(name, _)| !(unclaimed.contains(name) && claimed.contains(*name)));
        }
        if !changes.is_empty() {
            api.merge(node, local_volume::patch(&node.metadata, changes)).await?;
        }
        Ok(None)
    }

    fn forget(&self, key: &ObjectKey) {
        lock(&self.0.0).remove(&*key.name);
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
