//! A Deployment's ReplicaSets: the one with the current template, and the old ones.

use std::sync::Arc;

use base::order::Order;

use super::draft::{Draft, sum, to_count};
use super::{annotations, bounds, template};
use crate::objects::{Deployment, ReplicaSet};

pub struct Sets {
    pub new: Option<Draft>,
    /// Oldest first.
    pub old: Vec<Draft>,
}

impl Sets {
    /// Separates them by template. If several have the current template, the oldest is the current
    /// one, so that the choice is stable. The current one gets the Deployment's annotations,
    /// revision and minReadySeconds.
    pub fn of(deployment: &Deployment, sets: &[Arc<ReplicaSet>]) -> Self {
        let mut old: Vec<Draft> = sets.iter().map(Draft::of).collect();
        old.order_by(|one, other| one.age().cmp(&other.age()));
        let current = deployment.spec.template.value();
        let is_current = |draft: &Draft| template::same(&draft.set.spec.template.value(), &current);
        let new = old.iter().position(is_current).map(|index| old.remove(index));
        let mut sets = Self { new, old };
        let revision = sets.next_revision();
        if let Some(new) = &mut sets.new {
            annotations::refresh(&mut new.annotations, deployment, revision);
            new.min_ready_seconds = deployment.spec.min_ready_seconds;
        }
        sets
    }

    /// Revision number of the current template: higher than all old ones.
    pub fn next_revision(&self) -> i64 {
        self.old.iter().map(Draft::revision).max().unwrap_or(0).saturating_add(1)
    }

    pub fn all(&self) -> impl Iterator<Item = &Draft> {
        self.old.iter().chain(&self.new)
    }

    pub fn into_all(self) -> impl Iterator<Item = Draft> {
        self.old.into_iter().chain(self.new)
    }

    /// Allowed size of the current ReplicaSet now: the desired number, within the surge.
    pub fn new_size(&self, deployment: &Deployment) -> i32 {
        let desired = deployment.replicas();
        let now = self.new.as_ref().map_or(0, |new| new.replicas);
        if !deployment.is_rolling() {
            return desired;
        }
        // Old Pods take up room until their ReplicaSet has deleted them.
        let old = sum(&self.old, |draft| draft.replicas.max(draft.actual()));
        let room = to_count(i64::from(bounds::max_size(deployment)) - old - i64::from(now));
        if room == 0 { now } else { now + room.min(desired - now) }
    }
}
