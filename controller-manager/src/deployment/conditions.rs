//! A Deployment's conditions, with upstream's reasons: kubectl and CD tools wait for them by name.

use jiff::Timestamp;

use crate::clock::stamp;
use crate::kit::{self, Condition};

pub const AVAILABLE: &str = "Available";
pub const PROGRESSING: &str = "Progressing";
pub const REPLICA_FAILURE: &str = "ReplicaFailure";

pub const CREATED: &str = "NewReplicaSetCreated";
pub const FOUND: &str = "FoundNewReplicaSet";
pub const UPDATED: &str = "ReplicaSetUpdated";
pub const COMPLETE: &str = "NewReplicaSetAvailable";
pub const TIMED_OUT: &str = "ProgressDeadlineExceeded";
pub const CREATE_FAILED: &str = "ReplicaSetCreateError";
pub const PAUSED: &str = "DeploymentPaused";
pub const RESUMED: &str = "DeploymentResumed";

/// Conditions of a status under construction.
#[derive(Clone, Debug, PartialEq)]
pub struct Conditions {
    pub all: kit::Conditions,
    now: Timestamp,
}

impl Conditions {
    pub fn new(all: &kit::Conditions, now: Timestamp) -> Self {
        Self { all: all.clone(), now }
    }

    pub fn reason(&self, kind: &str) -> Option<&str> {
        self.all.get(kind).map(|condition| condition.reason.as_str())
    }

    fn has(&self, kind: &str, status: &str, reason: &str) -> bool {
        self.all.get(kind).is_some_and(|old| old.status == status && old.reason == reason)
    }

    /// Sets a condition. Does nothing if it already has that status and reason.
    pub fn set(&mut self, kind: &str, status: &str, reason: &str, message: String) {
        if !self.has(kind, status, reason) {
            self.renew(kind, status, reason, message);
        }
    }

    /// As `set`, but also updates message and update time of an existing condition: the progress
    /// deadline counts from the last update.
    pub fn renew(&mut self, kind: &str, status: &str, reason: &str, message: String) {
        let new = self.all.set(kind, status, reason, &message, self.now).clone();
        self.all.push(Condition { last_update_time: Some(stamp(self.now)), ..new });
    }

    /// Copies a ReplicaSet's ReplicaFailure condition, or removes ours if no ReplicaSet has one.
    pub fn set_replica_failure(&mut self, failure: Option<&Condition>) {
        let Some(failure) = failure else { return self.all.remove(REPLICA_FAILURE) };
        if !self.has(REPLICA_FAILURE, &failure.status, &failure.reason) {
            let last_update_time = failure.last_transition_time.clone();
            self.all.push(Condition { last_update_time, ..failure.clone() });
        }
    }
}
