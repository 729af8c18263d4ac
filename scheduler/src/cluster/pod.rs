//! A pod in the form that scheduling needs: compiled once, shared by queue and cluster.

use std::sync::Arc;

use client::ObjectKey;
use client::light::{ClaimVolume, DeviceClaim, Pod, Toleration};
use client::placement::NodeAffinity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{OwnerReference, Time};

use super::images::tagged;
use super::labels::Labels;
use super::peer_rules::PeerRules;
use super::ports::HostPort;
use super::requests;
use super::resources::Resources;

/// Everything that determines where a pod may run. Two equal values are scheduled alike, so an
/// update that leaves this equal (of the status, for example) does not requeue the pod.
#[derive(Clone, Debug, PartialEq)]
pub struct PodInfo {
    pub key: ObjectKey,
    pub uid: Arc<str>,
    pub labels: Labels,
    pub priority: i32,
    /// True for `preemptionPolicy: Never`.
    pub never_preempts: bool,
    pub requests: Resources,
    pub scoring_requests: Resources,
    pub ports: Vec<HostPort>,
    pub tolerations: Vec<Toleration>,
    pub affinity: NodeAffinity,
    /// Pod affinity, anti-affinity and topology spread constraints.
    pub rules: Option<Box<PeerRules>>,
    pub gates: Vec<String>,
    pub volumes: Vec<ClaimVolume>,
    pub device_claims: Box<[DeviceClaim]>,
    pub controller: Option<Box<OwnerReference>>,
    pub images: Vec<Box<str>>,
    pub scheduler: Option<Box<str>>,
    /// `spec.nodeName`, if set.
    pub node_name: Option<Box<str>>,
    pub start_time: Option<Time>,
    pub deleting: bool,
}

impl PodInfo {
    pub fn of(pod: &Pod) -> Self {
        let spec = &pod.spec;
        let containers = spec.init_containers.iter().chain(spec.containers.iter());
        let labels = Labels::of(pod.metadata.labels.as_ref());
        let mut owners = pod.metadata.owner_references.iter().flatten();
        Self {
            key: ObjectKey::of(pod),
            uid: pod.metadata.uid.as_deref().unwrap_or_default().into(),
            priority: spec.priority.unwrap_or(0),
            never_preempts: spec.preemption_policy.as_deref() == Some("Never"),
            requests: requests::requested(spec),
            scoring_requests: requests::requested_for_scoring(spec),
            ports: HostPort::of(spec),
            tolerations: spec.tolerations.to_vec(),
            affinity: NodeAffinity::of(spec),
            rules: PeerRules::of(pod, &labels),
            labels,
            gates: spec.scheduling_gates.iter().map(|gate| gate.name.clone()).collect(),
            volumes: spec.volumes.clone(),
            device_claims: pod.device_claims().collect(),
            controller: owners.find(|owner| owner.controller == Some(true)).cloned().map(Box::new),
            images: containers
                .filter_map(|container| container.image.as_deref())
                .map(tagged)
                .collect(),
            scheduler: spec.scheduler_name.clone(),
            node_name: spec.node_name.clone().filter(|name| !name.is_empty()),
            start_time: pod.status.start_time.clone(),
            deleting: pod.metadata.deletion_timestamp.is_some(),
        }
    }

    /// Compiles a pod that already has its node, without the fields that only matter for finding
    /// one. There are many such pods, so this saves memory.
    pub fn of_assigned(pod: &Pod) -> Self {
        let pod = Self::of(pod);
        Self {
            tolerations: Vec::new(),
            affinity: NodeAffinity::default(),
            rules: pod.rules.and_then(PeerRules::of_assigned),
            gates: Vec::new(),
            images: Vec::new(),
            scheduler: None,
            controller: None,
            ..pod
        }
    }

    /// True if the pod has terms of pod affinity or anti-affinity, required or preferred.
    pub fn has_terms(&self) -> bool {
        self.rules.as_ref().is_some_and(|rules| rules.has_terms())
    }

    /// True if the pod requests no counted resource.
    pub fn is_best_effort(&self) -> bool {
        self.requests.is_zero()
    }
}
