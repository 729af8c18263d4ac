//! The Job controller, and the release of Pods that no Job will count.

use client::light::Pod;
use client::{Delta, ObjectKey};
use futures::future::join_all;
use serde_json::json;

use super::object::{Job, Status};
use super::plan::plan;
use super::pod::{FINALIZER, is_tracked};
use super::tally::Streak;
use crate::context::Context;
use crate::error::Result;
use crate::kit::owner::controller_of;
use crate::kit::{Controller, Memory, Reconciler, Requeue, Session, pace};
use crate::objects::Light;

const ACCOUNT: &str = "job-controller";

/// Runs until cancelled.
pub async fn run(context: Context) {
    let jobs = Controller::new(&context, Jobs::default()).adopts::<Pod>();
    let strays = Controller::new(&context, Strays).watches::<Job>(|delta, api| {
        let job = delta.object();
        if matches!(delta, Delta::Deleted(_)) || job.status.finished().is_some() {
            api.controlled::<Pod>(&**job)
                .iter()
                .for_each(|pod| api.queue(pod.namespace(), pod.name()));
        }
    });
    tokio::join!(jobs.run(), strays.run());
}

#[derive(Default)]
struct Jobs {
    streaks: Memory<Streak>,
}

impl Reconciler for Jobs {
    type Object = Job;
    const ACCOUNT: &'static str = ACCOUNT;

    async fn reconcile(&self, api: &Session, job: &Job) -> Result<Requeue> {
        if job.is_managed_elsewhere() || job.status.finished().is_some() {
            return Ok(None);
        }
        let pods = api.claim(job, |_: &Pod| true).await?;
        let plan = plan(job, &pods, self.streaks.get(job), api.now());
        api.set_status(job, &job.status, &plan.status).await?;
        self.streaks.set(job, plan.streak);
        announce(api, job, &plan.status);
        if plan.delete.is_empty() && !job.is_terminating() {
            for pod in &pods {
                // Adopted, or released for a deletion that did not happen.
                if pod.is_active() && !is_tracked(pod) {
                    api.patch(&**pod, json!({"metadata": {"finalizers": [FINALIZER]}})).await?;
                }
            }
        }
        let releases = join_all(plan.release.iter().map(|pod| release(api, pod)));
        releases.await.into_iter().collect::<Result<()>>()?;
        api.delete_pods(job, &plan.delete).await?;
        if let Some(deadline) = plan.requeue {
            // A refused Pod must not postpone the deadline by the queue's back-off.
            api.requeue(job, deadline);
        }
        api.create_pods(job, &Vec::from_iter(&plan.create)).await?;
        pace(pods.len()).await;
        Ok(None)
    }

    fn forget(&self, key: &ObjectKey) {
        self.streaks.forget(key);
    }
}

fn announce(api: &Session, job: &Job, new: &Status) {
    let is_suspended = |status: &Status| status.conditions.holding("Suspended").is_some();
    match new.finished() {
        Some(end) if end.kind == "Complete" => api.normal(job, "Completed", "Job completed"),
        Some(end) => api.warning(job, &end.reason, &end.message),
        None if is_suspended(new) == is_suspended(&job.status) => {}
        None if is_suspended(new) => api.normal(job, "Suspended", "Job suspended"),
        None => api.normal(job, "Resumed", "Job resumed"),
    }
}

async fn release(api: &Session, pod: &Pod) -> Result<()> {
    api.patch(pod, json!({"metadata": {"$deleteFromPrimitiveList/finalizers": [FINALIZER]}}))
        .await
        .map(drop)
}

/// Pods with the finalizer whose Job is gone, has finished, or has let them go.
struct Strays;

impl Reconciler for Strays {
    type Object = Pod;
    const ACCOUNT: &'static str = ACCOUNT;

    fn concerns(pod: &Pod) -> bool {
        is_tracked(pod)
    }

    async fn reconcile(&self, api: &Session, pod: &Pod) -> Result<Requeue> {
        if let Some(owner) = controller_of(&pod.metadata) {
            let counts = |job: &Job| {
                job.uid() == owner.uid
                    && (job.is_managed_elsewhere() || job.status.finished().is_none())
            };
            let (namespace, name) = (pod.namespace(), &owner.name);
            if owner.kind != "Job"
                || owner.api_version != "batch/v1"
                || api.cache::<Job>().find(namespace, name).is_some_and(|job| counts(&job))
                || api.live::<Job>(namespace, name).await?.is_some_and(|job| counts(&job))
            {
                return Ok(None);
            }
        }
        release(api, pod).await?;
        Ok(None)
    }
}
