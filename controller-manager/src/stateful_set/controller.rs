//! The StatefulSet controller.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::order::CollectOrdered;
use client::light::Pod;
use client::{Delta, ObjectKey};
use serde_json::json;

use super::claims;
use super::object::{INDEX_LABEL, NAME_LABEL, StatefulSet, split_name};
use super::plan::{State, Step};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Memory, Reconciler, Requeue, Session};
use crate::objects::{Claim, Light, Phase, PodExt};
use crate::replicaset::next_availability;
use crate::revision::{History, REVISION_LABEL, Revision};

/// Least time between two rounds of replacing failed Pods. Without it a Pod that its kubelet
/// rejects would be recreated as fast as the API answers.
const REPLACEMENT_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until cancelled.
pub async fn run(context: Context) {
    let controller = Controller::new(&context, StatefulSets::default())
        .adopts::<Pod>()
        .owns::<Revision>()
        .watches::<Claim>(|delta, api| {
            let Delta::Deleted(claim) = delta else { return };
            let Some((stem, _)) = split_name(claim.name()) else { return };
            api.queue_in(claim.namespace(), |set: &StatefulSet| stem.ends_with(set.name()));
        });
    controller.run().await;
}

#[derive(Default)]
struct StatefulSets {
    /// Monotonic time from which failed Pods may be deleted.
    replace_from: Memory<Duration>,
}

impl Reconciler for StatefulSets {
    type Object = StatefulSet;
    const ACCOUNT: &'static str = "statefulset-controller";

    async fn reconcile(&self, api: &Session, set: &StatefulSet) -> Result<Requeue> {
        if set.is_terminating() {
            return Ok(None);
        }
        let owned = api.claim(set, |pod: &Pod| set.ordinal_of(pod.name()).is_some()).await?;
        let pods = by_ordinal(set, &owned);
        let history =
            History::record(api, set, &set.spec.template.value(), set.status.collision_count)
                .await?;
        let update = &history.newest;
        let current = history
            .older
            .iter()
            .find(|old| old.name() == set.status.current_revision && old.template().is_some())
            .unwrap_or(update);
        let now = api.now();
        let state = State {
            set,
            pods: &pods,
            current_revision: current.name(),
            update_revision: update.name(),
            now,
        };
        let performed = self.perform(api, &state, current, update).await;
        // From the Pods as they are now: `observedGeneration` promises that the first step is taken.
        let after = by_ordinal(set, &api.controlled(set));
        let status = State { pods: &after, ..state }.status(history.collisions);
        api.set_status(set, &set.status, &status).await?;
        let expired = history.expired(set.spec.revision_history_limit, |old| {
            old.name() == current.name()
                || owned.iter().any(|pod| pod.label(REVISION_LABEL) == Some(old.name()))
        });
        for revision in expired {
            api.delete(&*revision).await?;
        }
        performed.map(|()| next_availability(&owned, set.spec.min_ready_seconds, now))
    }

    fn forget(&self, key: &ObjectKey) {
        self.replace_from.forget(key);
    }
}

impl StatefulSets {
    async fn perform(
        &self,
        api: &Session,
        state: &State<'_>,
        current: &Revision,
        update: &Revision,
    ) -> Result<()> {
        let set = state.set;
        for (ordinal, pod) in state.pods {
            maintain(api, set, *ordinal, pod).await?;
        }
        let now = api.context.monotonic();
        let pause = self.replace_from.get(set).saturating_sub(now);
        for step in state.plan() {
            match step {
                Step::Create(ordinal) if ordinal < set.partition() => {
                    create(api, set, ordinal, current).await?
                }
                Step::Create(ordinal) => create(api, set, ordinal, update).await?,
                Step::Delete(ordinal) => {
                    let pod = &*state.pods[&ordinal];
                    if pod.is_finished() && !pause.is_zero() {
                        api.requeue(set, pause);
                        continue;
                    } else if pod.is_finished() {
                        self.replace_from.set(set, now + REPLACEMENT_INTERVAL);
                    }
                    report(api, set, "Delete", pod.name(), api.delete(pod).await)?;
                }
            }
        }
        Ok(())
    }
}

fn by_ordinal(set: &StatefulSet, pods: &[Arc<Pod>]) -> BTreeMap<usize, Arc<Pod>> {
    pods.iter().filter_map(|pod| Some((set.ordinal_of(pod.name())?, pod.clone()))).collect_map()
}

/// Restores a Pod's labels and claims, and applies the retention policy.
async fn maintain(api: &Session, set: &StatefulSet, ordinal: usize, pod: &Pod) -> Result<()> {
    if pod.is_active() && pod.label(NAME_LABEL) != Some(pod.name()) {
        let labels = json!({NAME_LABEL: pod.name(), INDEX_LABEL: ordinal.to_string()});
        api.patch(pod, json!({"metadata": {"labels": labels}})).await?;
    }
    if pod.is_active() && pod.phase() == Phase::Pending && set.ordinals().contains(&ordinal) {
        create_claims(api, set, ordinal).await?;
    }
    for template in &set.spec.volume_claim_templates {
        let claim =
            api.cache::<Claim>().find(set.namespace(), &claims::name(set, template, ordinal));
        if let Some(claim) = claim
            && let Some(owners) = claims::owners(set, ordinal, pod, &claim)
        {
            api.update(&*claim, json!({"metadata": {"ownerReferences": owners}})).await?;
        }
    }
    Ok(())
}

async fn create(
    api: &Session,
    set: &StatefulSet,
    ordinal: usize,
    revision: &Revision,
) -> Result<()> {
    if !create_claims(api, set, ordinal).await? {
        return Ok(());
    }
    let template = revision.template().unwrap_or_else(|| set.spec.template.value());
    let created = api.create::<Pod>(set.namespace(), set.pod(ordinal, revision.name(), template));
    report(api, set, "Create", &set.pod_name(ordinal), created.await.map(drop))
}

/// Creates the missing claims of an ordinal. Returns false if a stale one has to go first.
async fn create_claims(api: &Session, set: &StatefulSet, ordinal: usize) -> Result<bool> {
    let (pod, owner) = (set.pod_name(ordinal), set.name());
    for template in &set.spec.volume_claim_templates {
        let name = claims::name(set, template, ordinal);
        match api.cache::<Claim>().find(set.namespace(), &name) {
            Some(claim) if claims::is_stale(&claim, &pod) => return Ok(false),
            Some(_) => continue,
            None => {}
        }
        let place = format!("Pod {pod} in StatefulSet {owner}");
        if let Err(error) =
            api.create::<Claim>(set.namespace(), claims::new(set, template, ordinal)).await
        {
            let cause = error.message();
            api.warning(
                set,
                "FailedCreate",
                &format!("Create Claim {name} for {place} failed error: {cause}"),
            );
            return Err(error);
        }
        api.normal(set, "SuccessfulCreate", &format!("Create Claim {name} {place} success"));
    }
    Ok(true)
}

fn report(
    api: &Session,
    set: &StatefulSet,
    verb: &str,
    pod: &str,
    result: Result<()>,
) -> Result<()> {
    let action = format!("{verb} Pod {pod} in StatefulSet {}", set.name());
    match &result {
        Ok(()) => api.normal(set, &format!("Successful{verb}"), &format!("{action} successful")),
        Err(error) => api.warning(
            set,
            &format!("Failed{verb}"),
            &format!("{action} failed error: {}", error.message()),
        ),
    }
    result
}
