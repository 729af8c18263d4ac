//! Handlers of cache events: update cluster and queue, and derive events for waiting pods.

use std::sync::Arc;

use client::light::{Namespace, Node, Pod};
use client::{Delta, ObjectKey};
use tokio::time::Instant;

use super::core::{Core, guarded};
use crate::cluster::{Labels, PodInfo};
use crate::framework::{Events, Profile};

impl Core {
    pub fn node_changed(&mut self, delta: &Delta<Node>, profile: &Profile) {
        match delta {
            Delta::Added(node) => {
                let id = self.cluster.set_node(node.clone());
                self.on_node_event(Events::NODE_ADDED, profile, id);
                self.retry_all(Events::TOPOLOGY, profile);
            }
            Delta::Updated { old, new } => {
                let event = node_event(old, new);
                let id = self.cluster.set_node(new.clone());
                if !event.is_none() {
                    self.on_node_event(event, profile, id);
                }
                if event.intersects(Events::NODE_LABELS | Events::NODE_TAINTS) {
                    self.retry_all(Events::TOPOLOGY, profile);
                }
            }
            Delta::Deleted(node) => {
                let name = node.metadata.name.as_deref().unwrap_or_default();
                self.cluster.remove_node(name);
                self.wake_nominated(profile, name);
                self.retry_all(Events::TOPOLOGY, profile);
            }
        }
    }

    pub fn namespace_changed(&mut self, delta: &Delta<Namespace>, profile: &Profile) {
        let meta = &delta.object().metadata;
        let name = meta.name.as_deref().unwrap_or_default();
        if matches!(delta, Delta::Deleted(_)) {
            self.cluster.remove_namespace(name);
        } else if self.cluster.set_namespace(name, Labels::of(meta.labels.as_ref())) {
            self.retry_all(Events::NAMESPACES, profile);
        }
    }

    pub fn pod_changed(&mut self, delta: &Delta<Pod>, profile: &Profile, now: Instant) {
        let pod = delta.object();
        if matches!(delta, Delta::Deleted(_)) || pod.is_finished() {
            return self.pod_gone(pod.metadata.uid.as_deref().unwrap_or_default(), profile);
        }
        match pod.spec.node_name.as_deref().filter(|name| !name.is_empty()) {
            Some(node) => self.pod_assigned(Arc::new(PodInfo::of_assigned(pod)), node, profile),
            None => self.pod_pending(pod, profile, now),
        }
    }

    fn pod_gone(&mut self, uid: &str, profile: &Profile) {
        self.queue.remove(uid);
        self.end_nomination(profile, uid);
        profile.waiting.forget(uid);
        if let Some(placed) = self.cluster.placed(uid).filter(|placed| placed.assumed) {
            let (pod, node) = (&placed.pod, self.cluster.node(placed.node));
            profile.of(pod).reserve.iter().for_each(|plugin| plugin.unreserve(pod, &node.name));
        }
        let Some(removed) = self.cluster.remove_pod(uid) else { return };
        if let Some(node) = removed.node {
            let name = self.cluster.node(node).name.clone();
            self.wake_nominated(profile, &name);
            self.resources_freed(profile, node);
        }
        self.pods_changed(profile, &removed.pod);
    }

    fn pod_assigned(&mut self, pod: Arc<PodInfo>, node: &str, profile: &Profile) {
        self.queue.remove(&pod.uid);
        self.end_nomination(profile, &pod.uid);
        let before = self.cluster.placed(&pod.uid).cloned();
        if before.as_ref().is_some_and(|placed| {
            !placed.assumed && *self.cluster.node(placed.node).name == *node && placed.pod == pod
        }) {
            return;
        }
        let id = self.cluster.set_pod(pod.clone(), node);
        let elsewhere = before.as_ref().is_some_and(|placed| placed.node != id);
        let assumed = before.as_ref().is_some_and(|placed| placed.assumed);
        // A pod that was resized, or is on another node than assumed, may have released resources.
        if let Some(placed) = &before
            && self.cluster.find_existing(placed.node).is_some()
            && (!assumed || elsewhere)
        {
            self.resources_freed(profile, placed.node);
        }
        // Other pods are notified of an assumed pod only now, when its placement is certain.
        let same = |old: &Arc<PodInfo>| {
            old.labels == pod.labels && old.rules == pod.rules && old.deleting == pod.deleting
        };
        let known = before.map(|placed| placed.pod);
        if assumed || elsewhere || !known.as_ref().is_some_and(same) {
            self.pods_changed(profile, &pod);
            if let Some(old) = known {
                self.pods_changed(profile, &old);
            }
        }
    }

    fn pod_pending(&mut self, pod: &Pod, profile: &Profile, now: Instant) {
        let uid = pod.metadata.uid.as_deref().unwrap_or_default();
        let ours = profile.serves(pod);
        // A pod that is being deleted only waits for its finalizers.
        if !ours || pod.metadata.deletion_timestamp.is_some() {
            self.queue.remove(uid);
            self.end_nomination(profile, uid);
        } else if self.cluster.placed(uid).is_none() {
            match guarded(|| PodInfo::of(pod)) {
                Ok(info) => self.queue.set(Arc::new(info), profile, now),
                Err(panic) => {
                    tracing::error!(pod = %ObjectKey::of(pod), %panic, "cannot read a pod")
                }
            }
        }
    }
}

/// Events of a node update that may help a pod. Heartbeats and conditions do not.
fn node_event(old: &Node, new: &Node) -> Events {
    let mut event = Events::NONE;
    if old.status.allocatable != new.status.allocatable {
        event = event | Events::NODE_ALLOCATABLE;
    }
    if old.metadata.labels != new.metadata.labels {
        event = event | Events::NODE_LABELS;
    }
    if old.spec.taints != new.spec.taints || old.spec.unschedulable != new.spec.unschedulable {
        event = event | Events::NODE_TAINTS;
    }
    event
}
