//! Eviction of Pods whose devices have a `NoExecute` taint.

use base::time;
use client::light::resource_claim::{Claim, Grant};
use client::light::resource_slice::{Slice, TaintRule};
use client::light::{Pod, Taint, Toleration};
use client::placement::tolerated;
use jiff::Timestamp;

use super::objects::queue_claims;
use crate::clock::until;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session, disruption_target};
use crate::objects::Light;

/// Runs until cancelled.
pub async fn run(context: Context) {
    Controller::new(&context, Eviction)
        .watches::<Pod>(queue_claims)
        .watches::<TaintRule>(|_, api| api.queue_matching(Eviction::concerns))
        .watches::<Slice>(|delta, api| {
            if delta.object().spec.devices.iter().any(|device| !device.taints.is_empty()) {
                api.queue_matching(Eviction::concerns);
            }
        })
        .run()
        .await;
}

struct Eviction;

impl Reconciler for Eviction {
    type Object = Claim;
    const ACCOUNT: &'static str = "device-taint-eviction-controller";

    fn concerns(claim: &Claim) -> bool {
        !claim.consumers().is_empty()
    }

    async fn reconcile(&self, api: &Session, claim: &Claim) -> Result<Requeue> {
        let results = claim.status.allocation.iter().flat_map(|all| &all.devices.results);
        let Some(due) = results.filter_map(|result| device_deadline(api, result)).min() else {
            return Ok(None);
        };
        if let Some(left) = until(due, 0, api.now()) {
            return Ok(Some(left));
        }
        for consumer in claim.consumers() {
            if let Some(pod) = api.cache::<Pod>().find(claim.namespace(), &consumer.name)
                && consumer.uid == pod.uid()
                && pod.is_active()
                && pod.spec.node_name.is_some()
            {
                evict(api, &pod).await?;
            }
        }
        Ok(None)
    }
}

fn device_deadline(api: &Session, result: &Grant) -> Option<Timestamp> {
    let (mut slices, rules) = (api.cache::<Slice>().list(), api.cache::<TaintRule>().list());
    slices
        .retain(|slice| slice.spec.pool.name == result.pool && slice.spec.driver == result.driver);
    let newest = slices.iter().map(|slice| slice.spec.pool.generation).max();
    slices.retain(|slice| Some(slice.spec.pool.generation) == newest);
    let devices = slices.iter().flat_map(|slice| &slice.spec.devices);
    let own =
        devices.filter(|device| device.name == result.device).flat_map(|device| &device.taints);
    let id = [&*result.driver, &result.pool, &result.device];
    let taints = own.chain(rules.iter().filter_map(|rule| rule.taint_for(id)));
    taints.filter_map(|taint| deadline(taint, &result.tolerations)).min()
}

/// The time from which the taint evicts; `None` for never.
fn deadline(taint: &Taint, tolerations: &[Toleration]) -> Option<Timestamp> {
    let matching = tolerations.iter().filter(|one| tolerated(taint, std::slice::from_ref(*one)));
    // `None` is the smallest: one toleration without a limit is enough.
    let seconds =
        matching.map(|toleration| toleration.toleration_seconds).min().unwrap_or(Some(0))?;
    let added = taint.time_added.as_ref().map(|added| added.0).unwrap_or_default();
    (taint.effect == "NoExecute").then(|| time::add_seconds(added, seconds.max(0)))
}

async fn evict(api: &Session, pod: &Pod) -> Result<()> {
    api.normal(pod, "DeviceTaintManagerEviction", "Marking for deletion");
    let message = "Device Taint manager: deleting due to NoExecute taint";
    api.patch(pod, disruption_target("DeletionByDeviceTaintManager", message, api.now())).await?;
    api.delete(pod).await
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn tolerations_delay_the_eviction() {
        let limited = json!({"key": "k", "tolerationSeconds": 5});
        for (effect, tolerations, expected) in [
            ("NoSchedule", json!([]), None),
            ("NoExecute", json!([{"key": "other"}]), Some(60)),
            ("NoExecute", json!([limited]), Some(65)),
            (
                "NoExecute",
                json!([{"key": "k", "tolerationSeconds": i64::MAX}]),
                Some(Timestamp::MAX.as_second()),
            ),
            ("NoExecute", json!([limited, {"operator": "Exists"}]), None),
        ] {
            let taint = json!({"key": "k", "effect": effect, "timeAdded": "1970-01-01T00:01:00Z"});
            let parsed: Vec<Toleration> = from_value(tolerations.clone()).unwrap();
            let due = deadline(&from_value(taint).unwrap(), &parsed);
            assert_eq!(due.map(Timestamp::as_second), expected, "{tolerations}");
        }
    }
}
