//! The plug-ins of one scheduler profile, by extension point.

use std::sync::Arc;

use client::light::Pod;

use super::permit::WaitingPods;
use super::point::{
    Bind, Filter, Permit, Plugin, PostBind, PostFilter, PreBind, PreEnqueue, PreFilter, PreScore,
    QueueSort, Reserve, Score,
};
use super::rejection::Rejection;
use super::state::CycleState;
use crate::cluster::{NodeInfo, PodInfo};
use crate::extender::Extender;
use crate::plugins;

pub const DEFAULT_SCHEDULER: &str = "default-scheduler";
pub const MAX_SCORE: i64 = 100;

/// The plug-ins of each point, in the order in which they are called.
#[derive(Clone)]
pub struct Profile {
    /// The `schedulerName` of its pods.
    pub name: String,
    /// Further profiles, which share this one's queue and cluster state.
    pub others: Vec<Profile>,
    pub queue_sort: Arc<dyn QueueSort>,
    pub pre_enqueue: Vec<Arc<dyn PreEnqueue>>,
    pub pre_filter: Vec<Arc<dyn PreFilter>>,
    pub filter: Vec<Arc<dyn Filter>>,
    pub post_filter: Vec<Arc<dyn PostFilter>>,
    pub pre_score: Vec<Arc<dyn PreScore>>,
    /// Plug-ins with their weights.
    pub score: Vec<(Arc<dyn Score>, i64)>,
    pub reserve: Vec<Arc<dyn Reserve>>,
    pub permit: Vec<Arc<dyn Permit>>,
    pub pre_bind: Vec<Arc<dyn PreBind>>,
    pub bind: Vec<Arc<dyn Bind>>,
    pub post_bind: Vec<Arc<dyn PostBind>>,
    pub extenders: Vec<Arc<Extender>>,
    pub waiting: WaitingPods,
}

impl Profile {
    /// Upstream's default plug-ins and weights, as far as they are implemented here. Without those that
    /// need a client.
    pub fn default_plugins() -> Self {
        let affinity = Arc::new(plugins::NodeAffinity);
        let taints = Arc::new(plugins::TaintToleration);
        let ports = Arc::new(plugins::NodePorts);
        let resources = Arc::new(plugins::NodeResourcesFit);
        let spread = Arc::new(plugins::PodTopologySpread);
        let peers = Arc::new(plugins::InterPodAffinity);
        let balance = Arc::new(plugins::NodeResourcesBalancedAllocation);
        let images = Arc::new(plugins::ImageLocality);
        Self {
            name: DEFAULT_SCHEDULER.to_owned(),
            others: Vec::new(),
            queue_sort: Arc::new(plugins::PrioritySort),
            pre_enqueue: vec![Arc::new(plugins::SchedulingGates)],
            pre_filter: vec![affinity.clone(), ports.clone(), spread.clone(), peers.clone()],
            filter: vec![
                Arc::new(plugins::NodeUnschedulable),
                Arc::new(plugins::NodeName),
                taints.clone(),
                affinity.clone(),
                ports,
                resources.clone(),
                spread.clone(),
                peers.clone(),
            ],
            post_filter: vec![Arc::new(plugins::DefaultPreemption)],
            pre_score: vec![
                taints.clone(),
                affinity.clone(),
                Arc::new(plugins::SpreadDefaults::system()),
                peers.clone(),
                balance.clone(),
                images.clone(),
            ],
            score: vec![
                (taints, 3),
                (affinity, 2),
                (spread, 2),
                (peers, 2),
                (resources, 1),
                (balance, 1),
                (images, 1),
            ],
            reserve: Vec::new(),
            permit: Vec::new(),
            pre_bind: Vec::new(),
            bind: Vec::new(),
            post_bind: Vec::new(),
            extenders: Vec::new(),
            waiting: WaitingPods::default(),
        }
    }

    /// Adds extenders, and leaves to them the bindings and the resources that they ask for.
    pub fn extend(&mut self, extenders: &[Arc<Extender>]) {
        self.extenders = extenders.to_vec();
        if let Some(binder) = extenders.iter().find(|extender| extender.binds()) {
            self.bind.insert(0, binder.clone());
        }
        let ignored = extenders.iter().flat_map(|extender| extender.ignored_resources());
        let fit = plugins::FitIgnoring(ignored.collect());
        if !fit.0.is_empty()
            && let Some(plugin) = self.filter.iter_mut().find(|plugin| plugin.name() == fit.name())
        {
            *plugin = Arc::new(fit);
        }
    }

    /// True if the pod names this profile or one of the others.
    pub fn serves(&self, pod: &Pod) -> bool {
        let name = pod.spec.scheduler_name.as_deref().unwrap_or(DEFAULT_SCHEDULER);
        self.name == name || self.others.iter().any(|other| other.name == name)
    }

    /// The profile that schedules the pod.
    pub fn of(&self, pod: &PodInfo) -> &Self {
        let name = pod.scheduler.as_deref().unwrap_or(DEFAULT_SCHEDULER);
        self.others.iter().find(|other| other.name == name).unwrap_or(self)
    }

    /// Checks if the pod may enter the queue.
    pub fn admits(&self, pod: &PodInfo) -> Result<(), Rejection> {
        self.of(pod).pre_enqueue.iter().try_for_each(|plugin| plugin.pre_enqueue(pod))
    }

    /// True if the node would accept the pod, outside of a scheduling cycle: every filter runs
    /// without its PreFilter. Plug-ins that depend on more than the node accept it then.
    pub fn fits(&self, pod: &PodInfo, node: &NodeInfo) -> bool {
        let state = CycleState::default();
        node.node.is_some()
            && self.filter.iter().all(|plugin| plugin.filter(&state, pod, node).is_ok())
    }
}

/// Scales scores so that the largest becomes 100; `reverse` inverts the order. If all are zero they
/// stay zero, or become 100 when reversed.
pub fn normalize(scores: &mut [i64], reverse: bool) {
    let max = scores.iter().copied().max().unwrap_or(0);
    for score in scores {
        let scaled = if max == 0 { 0 } else { MAX_SCORE * *score / max };
        *score = if reverse { MAX_SCORE - scaled } else { scaled };
    }
}
