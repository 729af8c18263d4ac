//! Eviction of Pods whose devices have a `NoExecute` taint.

use std::time::Duration;

use client::light::Pod;
use client::placement::devices::{taint_by_rule, tolerates};
use client::{Cache, ObjectKey};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::objects::{Claim, Slice, TaintRule, queue_claims};
use crate::clock::stamp;
use crate::context::Context;
use crate::error::{Result, failed};
use crate::kit::json::{items, text};
use crate::kit::{Controller, Queue, Reconciler, Requeue, Session};
use crate::objects::Light;
use crate::write;

/// Runs until cancelled.
pub async fn run(context: Context) {
    let claims = context.caches.lazy.of::<Claim>();
    let same = claims.clone();
    Controller::new(&context, Eviction)
        .watches::<Pod>(queue_claims)
        .watches::<TaintRule>(move |_, queue| queue_all(&same, queue))
        .watches::<Slice>(move |delta, queue| {
            if items(&delta.object().spec["devices"])
                .iter()
                .any(|device| !items(&device["taints"]).is_empty())
            {
                queue_all(&claims, queue);
            }
        })
        .run()
        .await;
}

fn queue_all(claims: &Cache<Claim>, queue: &Queue) {
    claims.list().iter().for_each(|claim| queue.add(ObjectKey::of(&**claim)));
}

struct Eviction;

impl Reconciler for Eviction {
    type Object = Claim;
    const ACCOUNT: &'static str = "device-taint-eviction-controller";

    fn concerns(claim: &Claim) -> bool {
        !claim.consumers().is_empty()
    }

    async fn reconcile(&self, api: &Session, claim: &Claim) -> Result<Requeue> {
        let results = items(&claim.status["allocation"]["devices"]["results"]);
        let Some(due) = results.iter().filter_map(|result| device_deadline(api, result)).min()
        else {
            return Ok(None);
        };
        if let Ok(left @ 1..) = u64::try_from(due.saturating_sub(api.now().as_second())) {
            return Ok(Some(Duration::from_secs(left)));
        }
        for consumer in claim.consumers() {
            if let Some(pod) = api.cache::<Pod>().find(claim.namespace(), text(&consumer["name"]))
                && consumer["uid"] == pod.uid()
                && pod.is_active()
                && pod.spec.node_name.is_some()
            {
                evict(api, &pod).await?;
            }
        }
        Ok(None)
    }
}

fn device_deadline(api: &Session, result: &Value) -> Option<i64> {
    let id @ [driver, pool, name] = ["driver", "pool", "device"].map(|field| text(&result[field]));
    let (mut slices, rules) = (api.cache::<Slice>().list(), api.cache::<TaintRule>().list());
    slices.retain(|slice| slice.spec["pool"]["name"] == pool && slice.spec["driver"] == driver);
    let newest = slices.iter().map(|slice| slice.spec["pool"]["generation"].as_i64()).max();
    slices.retain(|slice| Some(slice.spec["pool"]["generation"].as_i64()) == newest);
    let devices = slices.iter().flat_map(|slice| items(&slice.spec["devices"]));
    let own =
        devices.filter(|device| device["name"] == name).flat_map(|device| items(&device["taints"]));
    let taints = own.chain(rules.iter().filter_map(|rule| taint_by_rule(&rule.spec, id)));
    taints.filter_map(|taint| deadline(taint, items(&result["tolerations"]))).min()
}

/// The second since 1970 from which the taint evicts; `None` for never.
fn deadline(taint: &Value, tolerations: &[Value]) -> Option<i64> {
    let matching = tolerations.iter().filter(|toleration| tolerates(toleration, taint));
    // `None` is the smallest: one toleration without a limit is enough.
    let seconds = matching
        .map(|toleration| toleration["tolerationSeconds"].as_i64())
        .min()
        .unwrap_or(Some(0))?;
    let added = text(&taint["timeAdded"]).parse().map_or(0, Timestamp::as_second);
    (taint["effect"] == "NoExecute").then(|| added.saturating_add(seconds.max(0)))
}

async fn evict(api: &Session, pod: &Pod) -> Result<()> {
    api.normal(pod, "DeviceTaintManagerEviction", "Marking for deletion");
    let patch = kube::api::Patch::Strategic(
        json!({"metadata": {"uid": pod.uid()}, "status": {"conditions": [{
            "type": "DisruptionTarget",
            "status": "True",
            "reason": "DeletionByDeviceTaintManager",
            "message": "Device Taint manager: deleting due to NoExecute taint",
            "lastTransitionTime": stamp(api.now()),
        }]}}),
    );
    let written =
        write::patch_status::<Pod>(&api.client, pod.namespace(), pod.name(), &patch).await;
    written.map_err(failed(|| format!("write the status of Pod {}", pod.name())))?;
    api.delete(pod).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tolerations_delay_the_eviction() {
        let limited = json!({"key": "k", "tolerationSeconds": 5});
        for (effect, tolerations, expected) in [
            ("NoSchedule", json!([]), None),
            ("NoExecute", json!([{"key": "other"}]), Some(60)),
            ("NoExecute", json!([limited]), Some(65)),
            ("NoExecute", json!([limited, {"operator": "Exists"}]), None),
        ] {
            let taint = json!({"key": "k", "effect": effect, "timeAdded": "1970-01-01T00:01:00Z"});
            assert_eq!(deadline(&taint, items(&tolerations)), expected, "{tolerations}");
        }
    }
}
