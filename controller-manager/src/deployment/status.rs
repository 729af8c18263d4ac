//! A Deployment's status: sums over its ReplicaSets, and the progress of the rollout.

use std::time::Duration;

use base::time;
use jiff::Timestamp;

use super::bounds::max_unavailable;
use super::conditions::{
    AVAILABLE, COMPLETE, Conditions, PAUSED, PROGRESSING, REPLICA_FAILURE, RESUMED, TIMED_OUT,
    UPDATED,
};
use super::draft::{Draft, sum, to_count, total};
use super::sets::Sets;
use crate::kit::Requeue;
use crate::objects::{Deployment, DeploymentStatus, Light, ReplicaSet};

/// Margin after the deadline, so that the check runs when it has passed.
const PAST_DEADLINE: Duration = Duration::from_secs(1);

/// Computes the counts and the condition Available; the other conditions are copied.
pub fn calculate(
    deployment: &Deployment,
    sets: &Sets,
    mut conditions: Conditions,
) -> (DeploymentStatus, Conditions) {
    let count = |of: fn(&Draft) -> i32| to_count(sum(sets.all(), of));
    let available = count(Draft::available);
    if available >= deployment.replicas() - max_unavailable(deployment) {
        let message = "Deployment has minimum availability.".to_owned();
        conditions.set(AVAILABLE, "True", "MinimumReplicasAvailable", message);
    } else {
        let message = "Deployment does not have minimum availability.".to_owned();
        conditions.set(AVAILABLE, "False", "MinimumReplicasUnavailable", message);
    }
    let status = DeploymentStatus {
        observed_generation: deployment.metadata.generation,
        replicas: nonzero(count(Draft::actual)),
        updated_replicas: nonzero(sets.new.as_ref().map_or(0, Draft::actual)),
        ready_replicas: nonzero(count(Draft::ready)),
        available_replicas: nonzero(available),
        unavailable_replicas: nonzero(to_count(total(sets.all()) - i64::from(available))),
        terminating_replicas: terminating(sets),
        collision_count: deployment.status.collision_count,
        conditions: Default::default(),
    };
    (status, conditions)
}

/// Computes the status during or after a rollout, with the condition Progressing.
pub fn of_rollout(
    deployment: &Deployment,
    sets: &Sets,
    conditions: Conditions,
    now: Timestamp,
) -> DeploymentStatus {
    let (status, mut conditions) = calculate(deployment, sets, conditions);
    if deployment.progress_deadline_seconds().is_none() {
        conditions.all.remove(PROGRESSING);
    } else if status.replicas != status.updated_replicas
        || conditions.reason(PROGRESSING) != Some(COMPLETE)
    {
        update_progress(deployment, sets, &status, &mut conditions, now);
    }
    conditions.set_replica_failure(
        sets.new
            .iter()
            .chain(&sets.old)
            .find_map(|draft| draft.set.status.conditions.get(REPLICA_FAILURE)),
    );
    DeploymentStatus { conditions: conditions.all, ..status }
}

fn update_progress(
    deployment: &Deployment,
    sets: &Sets,
    status: &DeploymentStatus,
    conditions: &mut Conditions,
    now: Timestamp,
) {
    let subject = match &sets.new {
        Some(new) => format!("ReplicaSet {:?}", new.set.name()),
        None => format!("Deployment {:?}", deployment.name()),
    };
    if is_complete(deployment, status) {
        let message = format!("{subject} has successfully progressed.");
        conditions.set(PROGRESSING, "True", COMPLETE, message);
    } else if is_progressing(&deployment.status, status) {
        conditions.renew(PROGRESSING, "True", UPDATED, format!("{subject} is progressing."));
    } else if is_timed_out(deployment, conditions, now) {
        let message = format!("{subject} has timed out progressing.");
        conditions.set(PROGRESSING, "False", TIMED_OUT, message);
    }
}

/// True if every replica has the current template and is available, and no old one is left.
pub fn is_complete(deployment: &Deployment, status: &DeploymentStatus) -> bool {
    let desired = nonzero(deployment.replicas());
    status.updated_replicas == desired
        && status.replicas == desired
        && status.available_replicas == desired
        && status.observed_generation >= deployment.metadata.generation
}

/// True if there are more new replicas, fewer old ones, or more ready or available ones.
fn is_progressing(old: &DeploymentStatus, new: &DeploymentStatus) -> bool {
    let count = |number: Option<i32>| number.unwrap_or(0);
    let outdated = |status: &DeploymentStatus| {
        count(status.replicas).saturating_sub(count(status.updated_replicas))
    };
    count(new.updated_replicas) > count(old.updated_replicas)
        || outdated(new) < outdated(old)
        || count(new.ready_replicas) > count(old.ready_replicas)
        || count(new.available_replicas) > count(old.available_replicas)
}

fn is_timed_out(deployment: &Deployment, conditions: &Conditions, now: Timestamp) -> bool {
    match conditions.reason(PROGRESSING) {
        None | Some(COMPLETE) => false,
        Some(TIMED_OUT) => true,
        Some(_) => deadline(deployment, conditions).is_some_and(|deadline| deadline < now),
    }
}

fn deadline(deployment: &Deployment, conditions: &Conditions) -> Option<Timestamp> {
    let seconds = deployment.progress_deadline_seconds()?;
    let progressed = conditions.all.get(PROGRESSING)?.last_update_time.as_ref()?;
    Some(time::add_seconds(progressed.0, seconds))
}

/// Time left until the progress deadline; `None` if it does not apply to `status`.
pub fn until_deadline(
    deployment: &Deployment,
    status: &DeploymentStatus,
    now: Timestamp,
) -> Requeue {
    let conditions = Conditions::new(&status.conditions, now);
    let settled = matches!(conditions.reason(PROGRESSING), None | Some(TIMED_OUT | PAUSED));
    if settled || is_complete(deployment, status) {
        return None;
    }
    Some(time::until(now, deadline(deployment, &conditions)?) + PAST_DEADLINE)
}

/// Suspends the progress deadline of a paused Deployment and restarts it on resume. A rollout that
/// has timed out stays timed out.
pub fn note_pause(deployment: &Deployment, conditions: &mut Conditions) {
    if deployment.progress_deadline_seconds().is_none() {
        return;
    }
    let reason = conditions.reason(PROGRESSING);
    match (deployment.spec.paused, reason) {
        (_, Some(TIMED_OUT)) | (true, Some(PAUSED)) => {}
        (true, _) => {
            conditions.set(PROGRESSING, "Unknown", PAUSED, "Deployment is paused".to_owned());
        }
        (false, Some(PAUSED)) => {
            conditions.set(PROGRESSING, "Unknown", RESUMED, "Deployment is resumed".to_owned());
        }
        (false, _) => {}
    }
}

fn terminating(sets: &Sets) -> Option<i32> {
    let known = |set: &ReplicaSet| set.status.terminating_replicas;
    // If the count is unknown for one, the sum is unknown.
    sets.all().try_fold(0_i32, |all, draft| Some(all.saturating_add(known(&draft.set)?)))
}

/// Upstream omits counts that are zero.
fn nonzero(number: i32) -> Option<i32> {
    (number != 0).then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployment::conditions::CREATED;
    use crate::deployment::plan::tests::{deployment, set};
    use crate::fixtures::at;
    use std::sync::Arc;

    fn sets(deployment: &Deployment, new: (i32, i32), old: (i32, i32)) -> Sets {
        let old = Arc::new(set(deployment, "old", 1, old));
        let new = Arc::new(set(deployment, "new", 2, new));
        Sets::of(deployment, &[old, new])
    }

    fn progressing(status: &DeploymentStatus) -> (String, String, String) {
        let condition = status.conditions.get(PROGRESSING).cloned().unwrap_or_default();
        (condition.status, condition.reason, condition.message)
    }

    #[test]
    fn counts_add_up() {
        let mut deployment = deployment(4, 1, 1);
        deployment.metadata.generation = Some(3);
        let sets = sets(&deployment, (3, 1), (2, 2));
        let (status, conditions) =
            calculate(&deployment, &sets, Conditions::new(&Default::default(), at(0)));
        let expected = DeploymentStatus {
            observed_generation: Some(3),
            replicas: Some(5),
            updated_replicas: Some(3),
            ready_replicas: Some(3),
            available_replicas: Some(3),
            unavailable_replicas: Some(2),
            ..DeploymentStatus::default()
        };
        assert_eq!(status, expected);
        assert_eq!(conditions.reason(AVAILABLE), Some("MinimumReplicasAvailable"));
    }

    #[test]
    fn a_rollout_progresses_stalls_and_completes() {
        let mut deployment = deployment(2, 1, 0);
        deployment.spec.progress_deadline_seconds = Some(10);
        let mut conditions = Conditions::new(&Default::default(), at(100));
        conditions.set(PROGRESSING, "True", CREATED, "created".to_owned());

        // The first Pod counts as progress.
        let status =
            of_rollout(&deployment, &sets(&deployment, (1, 0), (0, 0)), conditions, at(105));
        let message = "ReplicaSet \"new\" is progressing.".to_owned();
        assert_eq!(progressing(&status), ("True".into(), UPDATED.into(), message));
        let left = until_deadline(&deployment, &status, at(106));
        // The deadline counts from the update time of the condition.
        assert_eq!(left, Some(Duration::from_secs(5)));

        // No change until the deadline has passed.
        deployment.status = status;
        let step = |deployment: &Deployment, new, now| {
            let conditions = Conditions::new(&deployment.status.conditions, at(now));
            of_rollout(deployment, &sets(deployment, new, (0, 0)), conditions, at(now))
        };
        assert_eq!(step(&deployment, (1, 0), 109), deployment.status);
        let stalled = step(&deployment, (1, 0), 111);
        let message = "ReplicaSet \"new\" has timed out progressing.".to_owned();
        assert_eq!(progressing(&stalled), ("False".into(), TIMED_OUT.into(), message));
        assert_eq!(until_deadline(&deployment, &stalled, at(111)), None);

        // It recovers, completes, and stays complete.
        deployment.status = stalled;
        deployment.status = step(&deployment, (2, 2), 120);
        let message = "ReplicaSet \"new\" has successfully progressed.".to_owned();
        assert_eq!(progressing(&deployment.status), ("True".into(), COMPLETE.into(), message));
        assert_eq!(step(&deployment, (2, 2), 500), deployment.status);
        // Losing a Pod later does not start a new rollout.
        assert_eq!(progressing(&step(&deployment, (2, 1), 600)).1, COMPLETE);
    }

    #[test]
    fn a_deadline_beyond_the_last_time_never_passes() {
        let mut deployment = deployment(2, 1, 0);
        deployment.spec.progress_deadline_seconds = Some(i32::MAX - 1);
        let mut conditions = Conditions::new(&Default::default(), Timestamp::MAX);
        conditions.set(PROGRESSING, "True", UPDATED, String::new());
        assert!(!is_timed_out(&deployment, &conditions, at(100)));
        let status = DeploymentStatus { conditions: conditions.all, ..Default::default() };
        assert!(until_deadline(&deployment, &status, at(100)) >= Some(time::FOREVER));
    }

    #[test]
    fn a_pause_stops_the_deadline() {
        let mut deployment = deployment(2, 1, 0);
        deployment.spec.progress_deadline_seconds = Some(10);
        let mut conditions = Conditions::new(&Default::default(), at(100));
        note_pause(&deployment, &mut conditions);
        assert_eq!(conditions.reason(PROGRESSING), None);
        deployment.spec.paused = true;
        note_pause(&deployment, &mut conditions);
        assert_eq!(conditions.reason(PROGRESSING), Some(PAUSED));
        deployment.spec.paused = false;
        note_pause(&deployment, &mut conditions);
        assert_eq!(conditions.reason(PROGRESSING), Some(RESUMED));
    }
}
