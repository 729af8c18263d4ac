//! The score of NodeResourcesFit with a configured `scoringStrategy`.

use serde::Deserialize;

use crate::cluster::{NodeInfo, PodInfo, Resources};
use crate::framework::{CycleState, MAX_SCORE, Plugin, Score};

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScoringStrategy {
    #[serde(rename = "type")]
    preference: Preference,
    #[serde(default = "cpu_and_memory")]
    resources: Vec<Weighted>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
enum Preference {
    LeastAllocated,
    MostAllocated,
}

/// A resource or plug-in with its weight.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Weighted {
    pub name: String,
    #[serde(default)]
    weight: u32,
}

impl Weighted {
    pub fn weight(&self) -> i64 {
        self.weight.max(1).into()
    }
}

fn cpu_and_memory() -> Vec<Weighted> {
    ["cpu", "memory"].map(|name| Weighted { name: name.to_owned(), weight: 1 }).into()
}

impl Plugin for ScoringStrategy {
    fn name(&self) -> &'static str {
        "NodeResourcesFit"
    }
}

impl Score for ScoringStrategy {
    fn score(&self, _: &CycleState, pod: &PodInfo, node: &NodeInfo) -> i64 {
        let (mut sum, mut weights) = (0, 0);
        for resource in &self.resources {
            let amount = |all: &Resources| match resource.name.as_str() {
                "cpu" => all.milli_cpu,
                "memory" => all.memory,
                "ephemeral-storage" => all.ephemeral_storage,
                name => all.scalar(name),
            };
            let (there, wanted) = (amount(&node.allocatable), amount(&pod.scoring_requests));
            // An extended resource matters only to the pods that ask for it.
            if there <= 0 || wanted == 0 && resource.name.contains('/') {
                continue;
            }
            let free = super::resources_fit::free_percent(
                there,
                amount(&node.scoring_requested).saturating_add(wanted),
            );
            let score = match self.preference {
                Preference::LeastAllocated => free,
                Preference::MostAllocated => MAX_SCORE - free,
            };
            sum += score * resource.weight();
            weights += resource.weight();
        }
        sum / weights.max(1)
    }
}
