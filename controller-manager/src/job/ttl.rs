//! Deletion of finished Jobs after `ttlSecondsAfterFinished`.

use kube::api::{DeleteParams, Preconditions};

use super::Job;
use crate::clock::until;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::Light;

/// Runs until cancelled.
pub async fn run(context: Context) {
    Controller::new(&context, Expiry).run().await;
}

struct Expiry;

impl Reconciler for Expiry {
    type Object = Job;
    const ACCOUNT: &'static str = "ttl-after-finished-controller";

    fn concerns(job: &Job) -> bool {
        job.spec.ttl_seconds_after_finished.is_some() && !job.is_terminating()
    }

    async fn reconcile(&self, api: &Session, job: &Job) -> Result<Requeue> {
        let finished = job.status.finished().and_then(|end| end.last_transition_time.as_ref());
        let Some((finished, ttl)) = finished.zip(job.spec.ttl_seconds_after_finished) else {
            return Ok(None);
        };
        if let Some(left) = until(finished.0, ttl, api.now()) {
            return Ok(Some(left));
        }
        // Only this version: the time to live may have been extended.
        let same =
            Preconditions { uid: None, resource_version: job.metadata.resource_version.clone() };
        api.delete_with(job, DeleteParams::foreground().preconditions(same)).await.map(|()| None)
    }
}
