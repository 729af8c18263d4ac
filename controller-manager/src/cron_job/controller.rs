//! The CronJob controller.

use jiff::Timestamp;
use kube::Resource;

use super::object::{CronJob, Status};
use super::plan;
use super::times::Times;
use crate::clock::stamp;
use crate::context::Context;
use crate::error::Result;
use crate::job::Job;
use crate::kit::owner::controls;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::Light;

const MISSED_MANY: &str = "too many missed start times. Set or decrease \
    .spec.startingDeadlineSeconds or check clock skew";
const FORBIDDEN: &str =
    "Not starting job because prior execution is running and concurrency policy is Forbid";

/// Runs until cancelled.
pub async fn run(context: Context) {
    Controller::new(&context, CronJobs).owns::<Job>().run().await;
}

struct CronJobs;

impl Reconciler for CronJobs {
    type Object = CronJob;
    const ACCOUNT: &'static str = "cronjob-controller";

    async fn reconcile(&self, api: &Session, cron: &CronJob) -> Result<Requeue> {
        let jobs = api.controlled::<Job>(cron);
        let mut active = still_active(api, cron).await?;
        let mut status = cron.status.clone();
        let completed = jobs.iter().filter_map(|job| job.status.completion_time.clone()).max();
        status.last_successful_time = status.last_successful_time.max(completed);
        let scheduled = schedule(api, cron, &mut active, &mut status).await;
        status.active = active.iter().map(|job| job.object_ref(&())).collect();
        api.set_status(cron, &cron.status, &status).await?;
        for job in plan::expired(cron, &jobs) {
            delete(api, cron, &job).await?;
        }
        scheduled.map(|()| None)
    }
}

/// The Jobs in `status.active` that exist and have not finished.
async fn still_active(api: &Session, cron: &CronJob) -> Result<Vec<Job>> {
    let mut active = Vec::new();
    for listed in &cron.status.active {
        let Some(name) = listed.name.as_deref() else { continue };
        let job = match api.cache::<Job>().find(cron.namespace(), name) {
            Some(job) => Some(Job::clone(&job)),
            None => api.live(cron.namespace(), name).await?,
        };
        let Some(job) = job.filter(|job| job.metadata.uid == listed.uid) else {
            api.normal(cron, "MissingJob", &format!("Active job went missing: {name}"));
            continue;
        };
        match job.status.finished() {
            Some(end) => api.normal(
                cron,
                "SawCompletedJob",
                &format!("Saw completed job: {name}, condition: {}", end.kind),
            ),
            None => active.push(job),
        }
    }
    Ok(active)
}

/// Starts the run that is due, and sets the timer for the next.
async fn schedule(
    api: &Session,
    cron: &CronJob,
    active: &mut Vec<Job>,
    status: &mut Status,
) -> Result<()> {
    let spec = &cron.spec;
    if spec.suspend || cron.is_terminating() {
        return Ok(());
    }
    let times = match Times::new(&spec.schedule, spec.time_zone.as_deref()) {
        Ok(times) => times,
        Err(reason) => {
            api.warning(
                cron,
                "UnparseableSchedule",
                &format!("unparseable schedule: {:?} : {reason}", spec.schedule),
            );
            return Ok(());
        }
    };
    let due = plan::due(cron, &times, api.now());
    match due.next {
        Some(next) => api.requeue(cron, next),
        None => api.warning(
            cron,
            "InvalidSchedule",
            &format!("invalid schedule: {} : no such date", spec.schedule),
        ),
    }
    if due.missed_many {
        api.warning(cron, "TooManyMissedTimes", MISSED_MANY);
    }
    let Some(run) = due.run else { return Ok(()) };
    if active.iter().any(|job| job.name() == plan::job_name(cron, run)) {
        return Ok(());
    }
    if spec.concurrency_policy == "Forbid" && !active.is_empty() {
        api.normal(cron, "JobAlreadyActive", FORBIDDEN);
        return Ok(());
    }
    while spec.concurrency_policy == "Replace"
        && let Some(job) = active.last()
    {
        delete(api, cron, job).await?;
        active.pop();
    }
    if let Some(job) = start(api, cron, &times, run).await? {
        active.push(job);
        status.last_schedule_time = Some(stamp(run));
    }
    Ok(())
}

/// The Job of this run; `None` if a foreign Job has its name.
async fn start(
    api: &Session,
    cron: &CronJob,
    times: &Times,
    run: Timestamp,
) -> Result<Option<Job>> {
    match api.create::<Job>(cron.namespace(), plan::job(cron, times, run)).await {
        Ok(job) => {
            api.normal(cron, "SuccessfulCreate", &format!("Created job {}", job.name()));
            Ok(Some(job))
        }
        Err(error) if error.is_already_exists() => {
            let job = api.live::<Job>(cron.namespace(), &plan::job_name(cron, run)).await?;
            Ok(job.filter(|job| controls(cron, &job.metadata)))
        }
        Err(error) => {
            api.warning(cron, "FailedCreate", &format!("Error creating job: {}", error.message()));
            Err(error)
        }
    }
}

async fn delete(api: &Session, cron: &CronJob, job: &Job) -> Result<()> {
    api.delete(job).await?;
    api.normal(cron, "SuccessfulDelete", &format!("Deleted job {}", job.name()));
    Ok(())
}
