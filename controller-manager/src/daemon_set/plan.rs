//! The next step of one DaemonSet: one Pod per node first, then the rolling update.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::order::{CollectOrdered, Order};
use client::light::{Node, Pod};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::object::{DaemonSet, GENERATION_LABEL, Status};
use super::placement::{Fit, Placement, target};
use crate::deployment::bounds::{Rounding, scaled};
use crate::kit::BURST;
use crate::objects::{Light, PodExt};
use crate::revision::REVISION_LABEL;

#[derive(Debug, Default)]
pub struct Plan {
    /// Names of the nodes that get a Pod.
    pub create: Vec<String>,
    pub delete: Vec<Arc<Pod>>,
    /// Pods that have ended, to be deleted after their node's back-off.
    pub ended: Vec<Arc<Pod>>,
}

/// A node with its Pods: bound ones first, then by age.
struct Slot {
    fit: Fit,
    pods: Vec<Arc<Pod>>,
}

pub struct State<'a> {
    set: &'a DaemonSet,
    hash: &'a str,
    now: Timestamp,
    slots: BTreeMap<&'a str, Slot>,
    /// Unbound Pods for nodes that do not exist. Bound ones are left to the Pod garbage collector.
    stranded: Vec<Arc<Pod>>,
}

impl<'a> State<'a> {
    pub fn new(
        set: &'a DaemonSet,
        hash: &'a str,
        placement: &Placement,
        nodes: &'a [Arc<Node>],
        mut pods: Vec<Arc<Pod>>,
        now: Timestamp,
    ) -> Self {
        let slots = nodes
            .iter()
            .map(|node| (node.name(), Slot { fit: placement.fit(node), pods: Vec::new() }));
        let mut state = Self { set, hash, now, slots: slots.collect_map(), stranded: Vec::new() };
        pods.retain(|pod| !(pod.is_finished() && pod.is_terminating()));
        pods.order_by_key(|pod| (pod.node().is_none(), pod.metadata.creation_timestamp.clone()));
        for pod in pods {
            let Some(node) = target(&pod) else { continue };
            match state.slots.get_mut(node.as_str()) {
                Some(slot) => slot.pods.push(pod),
                None if pod.node().is_none() && !pod.is_terminating() => state.stranded.push(pod),
                None => {}
            }
        }
        state
    }

    pub fn plan(&self) -> Plan {
        let strategy = &self.set.spec.update_strategy;
        let is_rolling = strategy.kind != "OnDelete";
        let desired = self.wanted().count() as i32;
        let limit = |bound: &Option<IntOrString>| {
            scaled(bound.as_ref(), desired, Rounding::Up).max(0) as usize
        };
        let surge = if is_rolling { limit(&strategy.rolling_update.max_surge) } else { 0 };
        let mut plan = Plan { delete: self.stranded.clone(), ..Plan::default() };
        for (node, slot) in &self.slots {
            self.settle(node, slot, surge, &mut plan);
        }
        if surge > 0 {
            self.surge(surge, &mut plan);
        } else if is_rolling {
            self.replace(limit(&strategy.rolling_update.max_unavailable).max(1), &mut plan);
        }
        plan.create.truncate(BURST);
        plan.delete.truncate(BURST);
        plan.ended.truncate(BURST);
        plan
    }

    /// Brings a node to one Pod, or during a surge to an old and a new one.
    fn settle(&self, node: &str, slot: &Slot, surge: usize, plan: &mut Plan) {
        let present = slot.pods.iter().filter(|pod| !pod.is_terminating()).cloned();
        match slot.fit {
            Fit::Unwanted => return plan.delete.extend(present),
            Fit::Wanted if slot.pods.is_empty() => return plan.create.push(node.to_owned()),
            Fit::Wanted | Fit::Tolerated => {}
        }
        let (ended, running): (Vec<_>, Vec<_>) = present.partition(|pod| pod.is_finished());
        plan.ended.extend(ended);
        if surge == 0 {
            return plan.delete.extend(running.into_iter().skip(1));
        }
        let (new, old): (Vec<_>, Vec<_>) =
            running.into_iter().partition(|pod| self.is_updated(pod));
        let is_relieved = new
            .first()
            .zip(old.first())
            .is_some_and(|(new, old)| self.is_available(new) || !old.is_ready());
        plan.delete.extend(new.into_iter().skip(1));
        plan.delete.extend(old.into_iter().skip(usize::from(!is_relieved)));
    }

    /// Deletes outdated Pods while fewer than `limit` nodes lack an available one.
    fn replace(&self, limit: usize, plan: &mut Plan) {
        let is_served = |slot: &Slot| matches!(active(slot)[..], [pod] if self.is_available(pod));
        let mut budget =
            limit.saturating_sub(self.wanted().filter(|slot| !is_served(slot)).count());
        for slot in self.slots.values().filter(|slot| slot.fit != Fit::Unwanted) {
            if let Some(old) = self.due(slot, &mut budget) {
                plan.delete.push(old.clone());
            }
        }
    }

    /// Starts new Pods beside outdated ones while fewer than `limit` nodes wait for one.
    fn surge(&self, limit: usize, plan: &mut Plan) {
        let mut budget =
            limit.saturating_sub(self.wanted().filter(|slot| active(slot).len() > 1).count());
        let is_served =
            self.wanted().all(|slot| active(slot).iter().any(|pod| self.is_available(pod)));
        let mut spare = if is_served { usize::MAX } else { 0 };
        for (node, slot) in &self.slots {
            // A failed new Pod holds its place until its back-off is over.
            let has_failure = slot.pods.iter().any(|pod| pod.is_finished());
            match slot.fit {
                Fit::Wanted if has_failure => budget = budget.saturating_sub(1),
                Fit::Wanted => {
                    plan.create.extend(self.due(slot, &mut budget).map(|_| (*node).to_owned()))
                }
                Fit::Tolerated => plan.delete.extend(self.due(slot, &mut spare).cloned()),
                Fit::Unwanted => {}
            }
        }
    }

    /// The node's only Pod, if it is outdated and its turn has come. Unavailable ones cost nothing.
    fn due<'s>(&self, slot: &'s Slot, budget: &mut usize) -> Option<&'s Arc<Pod>> {
        let [pod] = active(slot)[..] else { return None };
        if self.is_updated(pod) {
            return None;
        }
        *budget = budget.checked_sub(usize::from(self.is_available(pod)))?;
        Some(pod)
    }

    pub fn status(&self, collisions: Option<i32>) -> Status {
        let count = |holds: &dyn Fn(&Pod) -> bool| {
            self.wanted().filter(|slot| slot.pods.first().is_some_and(|pod| holds(pod))).count()
        };
        let (desired, available) = (self.wanted().count(), count(&|pod| self.is_available(pod)));
        let misplaced =
            self.slots.values().filter(|slot| slot.fit != Fit::Wanted && !slot.pods.is_empty());
        Status {
            observed_generation: self.set.metadata.generation,
            desired_number_scheduled: desired,
            current_number_scheduled: count(&|_| true),
            updated_number_scheduled: count(&|pod| self.is_updated(pod)),
            number_misscheduled: misplaced.count(),
            number_ready: count(&Pod::is_ready),
            number_available: available,
            number_unavailable: desired - available,
            collision_count: collisions,
        }
    }

    fn wanted(&self) -> impl Iterator<Item = &Slot> {
        self.slots.values().filter(|slot| slot.fit == Fit::Wanted)
    }

    fn is_available(&self, pod: &Pod) -> bool {
        pod.is_available(self.set.spec.min_ready_seconds, self.now)
    }

    fn is_updated(&self, pod: &Pod) -> bool {
        let generation = self.set.template_generation();
        pod.label(REVISION_LABEL) == Some(self.hash)
            || generation.is_some() && pod.label(GENERATION_LABEL) == generation
    }
}

fn active(slot: &Slot) -> Vec<&Arc<Pod>> {
    slot.pods.iter().filter(|pod| pod.is_active()).collect()
}
