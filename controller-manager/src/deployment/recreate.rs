//! Recreate strategy: all old Pods are gone before the first new one is created.

use super::sets::Sets;
use crate::objects::Deployment;

#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// Old Pods still exist: wait.
    Wait,
    /// The current ReplicaSet can be created now.
    Create,
    Settled,
}

/// Scales the old ReplicaSets down; once their Pods are gone, scales the current one up. `old_pods`
/// is true if an old ReplicaSet has an unfinished Pod, terminating ones included.
pub fn step(deployment: &Deployment, sets: &mut Sets, old_pods: bool) -> Step {
    let mut scaled = false;
    for draft in sets.old.iter_mut().filter(|draft| draft.is_active()) {
        scaled |= draft.scale(0, deployment);
    }
    if scaled || old_pods || sets.old.iter().any(|draft| draft.actual() > 0) {
        return Step::Wait;
    }
    match &mut sets.new {
        None => Step::Create,
        Some(new) => {
            if new.replicas != deployment.replicas() {
                new.scale(deployment.replicas(), deployment);
            }
            Step::Settled
        }
    }
}
