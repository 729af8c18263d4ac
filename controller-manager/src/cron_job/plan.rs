//! Decisions about one CronJob: the run that is due, its Job, and the Jobs beyond the history.

use std::sync::Arc;

use base::order::Order;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::object::CronJob;
use super::times::Times;
use crate::clock::until;
use crate::job::Job;
use crate::kit::{Requeue, owner};
use crate::objects::Light;

/// Number of missed runs beyond which a warning is due, as upstream.
const MANY_MISSED: usize = 100;

#[derive(Debug, PartialEq)]
pub struct Due {
    /// The latest run that has not started and still may. Earlier ones are not made up for.
    pub run: Option<Timestamp>,
    pub missed_many: bool,
    pub next: Requeue,
}

pub fn due(cron: &CronJob, times: &Times, now: Timestamp) -> Due {
    let since =
        cron.status.last_schedule_time.as_ref().or(cron.metadata.creation_timestamp.as_ref());
    let (since, second) = (since.map_or(now, |since| since.0).as_second(), now.as_second());
    let cutoff =
        cron.spec.starting_deadline_seconds.map_or(since, |late| second.saturating_sub(late));
    let latest = times.latest(since, second);
    let missed = std::iter::successors(times.next(since.max(cutoff)), |time| times.next(*time));
    let next = times.next(latest.unwrap_or(since));
    Due {
        run: latest.filter(|run| *run >= cutoff).and_then(|run| Timestamp::from_second(run).ok()),
        missed_many: missed.take_while(|time| *time <= second).nth(MANY_MISSED).is_some(),
        next: next.and_then(|next| until(Timestamp::UNIX_EPOCH, next, now)),
    }
}

pub fn job_name(cron: &CronJob, run: Timestamp) -> String {
    format!("{}-{}", cron.name(), run.as_second() / 60)
}

pub fn job(cron: &CronJob, times: &Times, run: Timestamp) -> Value {
    let mut template = cron.spec.job_template.value();
    let mut annotations = template["metadata"]["annotations"].take();
    annotations["batch.kubernetes.io/cronjob-scheduled-timestamp"] = times.format(run).into();
    json!({
        "metadata": {
            "name": job_name(cron, run),
            "labels": template["metadata"]["labels"],
            "annotations": annotations,
            "ownerReferences": [owner::reference(cron)],
        },
        "spec": template["spec"],
    })
}

/// The oldest finished Jobs beyond the history limits.
pub fn expired(cron: &CronJob, jobs: &[Arc<Job>]) -> Vec<Arc<Job>> {
    let limits = [
        ("Complete", cron.spec.successful_jobs_history_limit),
        ("Failed", cron.spec.failed_jobs_history_limit),
    ];
    let beyond = limits.into_iter().flat_map(|(kind, limit)| {
        let mut ended = jobs.to_vec();
        ended.retain(|job| job.status.conditions.holding(kind).is_some() && !job.is_terminating());
        ended.order_by_key(|job| (job.status.start_time.clone(), job.name().to_owned()));
        ended.into_iter().rev().skip(limit.unwrap_or(usize::MAX))
    });
    beyond.collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::clock::stamp;
    use crate::fixtures::at;

    #[test]
    fn only_the_latest_run_within_the_deadline_starts() {
        let times = Times::new("* * * * *", None).unwrap();
        for (now, deadline, run, missed_many) in [
            (30, None, None, false),
            (210, None, Some(180), false),
            (210, Some(10), None, false),
            (210, Some(i64::MAX), Some(180), false),
            (6090, None, Some(6060), true),
            (6090, Some(600), Some(6060), false),
        ] {
            let mut cron = CronJob::default();
            cron.metadata.creation_timestamp = Some(stamp(at(0)));
            cron.spec.starting_deadline_seconds = deadline;
            let expected =
                Due { run: run.map(at), missed_many, next: Some(Duration::from_secs(30)) };
            assert_eq!(due(&cron, &times, at(now)), expected);
        }
    }
}
