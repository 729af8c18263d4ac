//! The pods of Jobs that are Helm's hooks. A hollow kubelet ends a pod with the hook's annotation, and may
//! not read the Job that has it.

use client::light::Pod;
use serde_json::json;

use crate::context::Context;
use crate::error::Result;
use crate::job::Job;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::Light;

const HOOK: &str = "helm.sh/hook";

pub async fn run(context: &Context) {
    Controller::new(context, Hooks).owns::<Pod>().run().await;
}

struct Hooks;

impl Reconciler for Hooks {
    type Object = Job;
    const ACCOUNT: &'static str = "job-controller";

    fn concerns(job: &Job) -> bool {
        job.annotation(HOOK).is_some()
    }

    async fn reconcile(&self, api: &Session, job: &Job) -> Result<Requeue> {
        for pod in api.controlled::<Pod>(job) {
            if pod.annotation(HOOK).is_none() {
                let change = json!({"metadata": {"annotations": {HOOK: job.annotation(HOOK)}}});
                api.merge(&*pod, change).await?;
            }
        }
        Ok(None)
    }
}
