//! Views of the rules that place pods: taints, tolerations and affinities.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, Time};
use objects::view::view;
use serde::{Deserialize, Serialize};

#[view("core.v1.Taint", "resource.v1.DeviceTaint", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Taint {
    pub effect: _,
    pub key: _,
    pub time_added: Option<Time>,
    pub value: Option<String>,
}

#[view("core.v1.Toleration", "resource.v1.DeviceToleration", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Toleration {
    pub effect: Option<String>,
    pub key: Option<String>,
    pub operator: Option<String>,
    pub toleration_seconds: _,
    pub value: Option<String>,
}

#[view("core.v1.Affinity", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Affinity {
    pub node_affinity: Option<NodeAffinity>,
    pub pod_affinity: Option<PodAffinity>,
    pub pod_anti_affinity: Option<PodAffinity>,
}

#[view("core.v1.NodeAffinity", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct NodeAffinity {
    pub preferred_during_scheduling_ignored_during_execution: Option<Vec<PreferredSchedulingTerm>>,
    pub required_during_scheduling_ignored_during_execution: Option<NodeSelector>,
}

#[view("core.v1.VolumeNodeAffinity", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct VolumeNodeAffinity {
    pub required: Option<NodeSelector>,
}

#[view("core.v1.PreferredSchedulingTerm", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct PreferredSchedulingTerm {
    pub preference: NodeSelectorTerm,
    pub weight: _,
}

#[view("core.v1.NodeSelector", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct NodeSelector {
    pub node_selector_terms: Vec<NodeSelectorTerm>,
}

#[view("core.v1.NodeSelectorTerm", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct NodeSelectorTerm {
    pub match_expressions: Option<Vec<NodeSelectorRequirement>>,
    pub match_fields: Option<Vec<NodeSelectorRequirement>>,
}

#[view("core.v1.NodeSelectorRequirement", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct NodeSelectorRequirement {
    pub key: _,
    pub operator: _,
    pub values: Option<Vec<String>>,
}

#[view("core.v1.PodAffinity", "core.v1.PodAntiAffinity", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct PodAffinity {
    pub preferred_during_scheduling_ignored_during_execution: Option<Vec<WeightedPodAffinityTerm>>,
    pub required_during_scheduling_ignored_during_execution: Option<Vec<PodAffinityTerm>>,
}

#[view("core.v1.WeightedPodAffinityTerm", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct WeightedPodAffinityTerm {
    pub pod_affinity_term: PodAffinityTerm,
    pub weight: _,
}

#[view("core.v1.PodAffinityTerm", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct PodAffinityTerm {
    pub label_selector: Option<LabelSelector>,
    pub match_label_keys: Option<Vec<String>>,
    pub mismatch_label_keys: Option<Vec<String>>,
    pub namespace_selector: Option<LabelSelector>,
    pub namespaces: Option<Vec<String>>,
    pub topology_key: _,
}

#[view("core.v1.TopologySpreadConstraint", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct TopologySpreadConstraint {
    pub label_selector: Option<LabelSelector>,
    pub match_label_keys: Option<Vec<String>>,
    pub max_skew: _,
    pub min_domains: _,
    pub node_affinity_policy: _,
    pub node_taints_policy: _,
    pub topology_key: _,
    pub when_unsatisfiable: _,
}

#[view("core.v1.PodSchedulingGate", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct PodSchedulingGate {
    pub name: _,
}
