//! Withdrawal of the condition `DisruptionTarget` from pods whose deletion never came.

use client::light::Pod;
use serde_json::json;

use super::plan::DELETION_TIMEOUT;
use crate::clock::{stamp, until};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};

const TARGET: &str = "DisruptionTarget";

pub async fn run(context: Context) {
    Controller::new(&context, StaleConditions).run().await;
}

struct StaleConditions;

impl Reconciler for StaleConditions {
    type Object = Pod;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const WORKERS: usize = 1;

    /// A kubelet ends pods without deleting them.
    fn concerns(pod: &Pod) -> bool {
        let target = pod.condition(TARGET).filter(|target| target.status == "True");
        pod.is_active()
            && target.is_some_and(|target| target.reason.as_deref() != Some("TerminationByKubelet"))
    }

    async fn reconcile(&self, api: &Session, pod: &Pod) -> Result<Requeue> {
        let since = pod.condition(TARGET).and_then(|target| target.last_transition_time.as_ref());
        let Some(since) = since else { return Ok(None) };
        if let Some(left) = until(since.0, DELETION_TIMEOUT, api.now()) {
            return Ok(Some(left));
        }
        let patch = json!({
            "metadata": {"resourceVersion": pod.metadata.resource_version},
            "status": {"conditions": [{"type": TARGET, "status": "False", "reason": null,
                "message": null, "lastTransitionTime": stamp(api.now())}]}});
        api.patch(pod, patch).await.map(|_| None)
    }
}
