//! The controller of ReplicaSets, and that of ReplicationControllers.

use std::marker::PhantomData;
use std::sync::Arc;

use client::light::Pod;

use super::Replicated;
use super::plan::{Plan, plan};
use super::status::{next_availability, record_failure, status};
use crate::context::Context;
use crate::error::Result;
use crate::kit::owner::controller_of;
use crate::kit::{Controller, Reconciler, Requeue, Session, from_template, pace};

/// Runs the controller of the kind `K` until cancelled.
pub async fn run<K: Replicated>(context: Context) {
    Controller::new(&context, Replicas::<K>(PhantomData)).adopts::<Pod>().run().await;
}

struct Replicas<K>(PhantomData<K>);

impl<K: Replicated> Reconciler for Replicas<K> {
    type Object = K;
    const ACCOUNT: &'static str = K::CONTROLLER;

    async fn reconcile(&self, api: &Session, owner: &K) -> Result<Requeue> {
        // Finished Pods do not count as replicas, so they are not adopted.
        let pods = api.claim(owner, |pod: &Pod| !pod.is_finished()).await?;
        let (active, inactive): (Vec<_>, Vec<_>) =
            pods.into_iter().partition(|pod| pod.is_active());
        let terminating = inactive.iter().filter(|pod| !pod.is_finished()).count();
        let (mut new, mut outcome) = (status(owner, &active, terminating, api.now()), Ok(()));
        if !owner.is_terminating() {
            let reason;
            (reason, outcome) = scale(api, owner, &active).await;
            let failure = outcome.as_ref().err().filter(|error| !error.is_namespace_terminating());
            record_failure(&mut new, failure.map(|error| (reason, error.message())), api.now());
        }
        api.set_status(owner, owner.current_status(), &new).await?;
        if let Some(left) = next_availability(&active, owner.min_ready_seconds(), api.now()) {
            api.requeue(owner, left);
        }
        if usize::try_from(owner.desired()) == Ok(active.len()) {
            pace(active.len()).await;
        }
        outcome.map(|()| None)
    }
}

/// Creates or deletes Pods. Also returns the reason to report for a failure.
async fn scale<K: Replicated>(
    api: &Session,
    owner: &K,
    active: &[Arc<Pod>],
) -> (&'static str, Result<()>) {
    let has_excess = active.len() > usize::try_from(owner.desired()).unwrap_or(0);
    let related = if has_excess { related(api, owner) } else { Vec::new() };
    match plan(owner.desired(), active.to_vec(), &related, api.now()) {
        Plan::Nothing => ("", Ok(())),
        Plan::Create(count) => {
            let pod = from_template(owner, owner.template().value());
            ("FailedCreate", api.create_pods(owner, &vec![&pod; count]).await)
        }
        Plan::Delete(pods) => ("FailedDelete", api.delete_pods(owner, &pods).await),
    }
}

/// The Pods of all owners with the same controller as this one.
fn related<K: Replicated>(api: &Session, owner: &K) -> Vec<Arc<Pod>> {
    let pods = api.cache::<Pod>();
    let Some(controller) = controller_of(owner.meta()) else { return pods.owned_by(owner.uid()) };
    let siblings = api.cache::<K>().owned_by(&controller.uid);
    siblings.iter().flat_map(|sibling| pods.owned_by(sibling.uid())).collect()
}
