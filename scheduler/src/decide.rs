//! One scheduling cycle of one pod: selects a node or explains why none fits. Deterministic for a
//! given random generator.

use std::collections::BTreeSet;

use rand::RngExt;

use crate::cluster::{Cluster, NodeId, NodeInfo, PodInfo};
use crate::diagnosis::{Diagnosis, FitError};
use crate::framework::{
    CycleState, Events, Filter, Nodes, PostFilterResult, Profile, Rejection, Relevance, Score,
};

/// Up to this many nodes all are evaluated; in larger clusters at least this many feasible ones are
/// scored.
const MIN_FEASIBLE: usize = 100;

/// Minimum share of nodes that a large cluster scores, in percent.
const MIN_PERCENT: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decision {
    pub node: NodeId,
    /// Number of nodes evaluated.
    pub evaluated: usize,
    pub feasible: usize,
}

/// A failed cycle: the reasons, and the result of the PostFilter plug-ins.
#[derive(Debug)]
pub struct Refusal {
    pub error: FitError,
    pub remedy: PostFilterResult,
}

/// State carried from one cycle to the next.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cursor {
    /// Index of the first node to evaluate. Only a sample of the nodes is evaluated, so each cycle
    /// begins where the last one stopped and every node gets its turn.
    start: usize,
    /// Share of nodes to find feasible, in percent. 0 adapts it to the number of nodes.
    pub percentage: u8,
}

impl Cursor {
    pub fn new(percentage: u8) -> Self {
        Self { start: 0, percentage }
    }
}

/// Chooses the node of a pod. Among the nodes with the best score one is taken at random, so that
/// equal nodes fill evenly; the same state and randomness give the same node. Changes nothing but
/// the cursor.
pub fn decide(
    profile: &Profile,
    cluster: &Cluster,
    pod: &PodInfo,
    cursor: &mut Cursor,
    rng: &mut impl RngExt,
) -> Result<Decision, Box<Refusal>> {
    let total = cluster.nodes().len();
    if total == 0 {
        let remedy = PostFilterResult::default();
        return Err(Box::new(Refusal { error: FitError::NoNodes, remedy }));
    }
    let mut cycle = Cycle::new(profile, cluster, pod);
    let mut diagnosis = Diagnosis::default();
    let filters = match cycle.pre_filter() {
        Ok(filters) => filters,
        Err((plugin, rejection)) => {
            diagnosis.pre_filter = Some(rejection.reasons.join(", "));
            diagnosis.waits_for = plugin;
            return Err(cycle.fail(diagnosis));
        }
    };
    let found = cycle.find_feasible(&filters, cursor, &mut diagnosis);
    match found.feasible[..] {
        [] => Err(cycle.fail(diagnosis)),
        [node] => Ok(Decision { node, evaluated: found.evaluated, feasible: 1 }),
        ref feasible => {
            let node = cycle.choose(feasible, rng);
            Ok(Decision { node, evaluated: found.evaluated, feasible: feasible.len() })
        }
    }
}

/// The nodes among which `decide` would choose.
pub fn feasible(
    profile: &Profile,
    cluster: &Cluster,
    pod: &PodInfo,
    cursor: &mut Cursor,
) -> Vec<NodeId> {
    let mut cycle = Cycle::new(profile, cluster, pod);
    match cycle.pre_filter() {
        Ok(filters) if !cluster.nodes().is_empty() => {
            cycle.find_feasible(&filters, cursor, &mut Diagnosis::default()).feasible
        }
        Ok(_) | Err(_) => Vec::new(),
    }
}

/// The Filter plug-ins to run, and the nodes to run them on.
struct Filters<'a> {
    plugins: Vec<&'a dyn Filter>,
    named: Option<BTreeSet<String>>,
    /// The plug-ins that restricted the nodes by name.
    named_by: Vec<&'static str>,
    named_events: Events,
}

struct Found {
    feasible: Vec<NodeId>,
    evaluated: usize,
}

/// The inputs of one cycle, with the state that its plug-ins pass on.
pub(crate) struct Cycle<'a> {
    profile: &'a Profile,
    cluster: &'a Cluster,
    pod: &'a PodInfo,
    pub state: CycleState,
}

impl<'a> Cycle<'a> {
    pub fn new(profile: &'a Profile, cluster: &'a Cluster, pod: &'a PodInfo) -> Self {
        Self { profile, cluster, pod, state: CycleState::default() }
    }

    fn pre_filter(&mut self) -> Result<Filters<'a>, (Events, Rejection)> {
        let (profile, pod, cluster) = (self.profile, self.pod, self.cluster);
        let mut skipped = Vec::new();
        let mut filters = Filters {
            plugins: Vec::with_capacity(profile.filter.len()),
            named: None,
            named_by: Vec::new(),
            named_events: Events::NONE,
        };
        for plugin in &profile.pre_filter {
            let (relevance, nodes) = plugin
                .pre_filter(&mut self.state, pod, cluster)
                .map_err(|rejection| (plugin.events(), rejection))?;
            if relevance == Relevance::Skip {
                skipped.push(plugin.name());
            }
            if let Nodes::Named(names) = nodes {
                filters.named_by.push(plugin.name());
                filters.named_events = filters.named_events | plugin.events();
                filters.named = Some(match filters.named.take() {
                    None => names,
                    Some(others) => &names & &others,
                });
            }
        }
        let asked = profile.filter.iter().filter(|plugin| !skipped.contains(&plugin.name()));
        filters.plugins.extend(asked.map(|plugin| &**plugin));
        Ok(filters)
    }

    /// Evaluates nodes until enough are feasible, and records why the others are not.
    fn find_feasible(
        &self,
        filters: &Filters<'_>,
        cursor: &mut Cursor,
        diagnosis: &mut Diagnosis,
    ) -> Found {
        let cluster = self.cluster;
        let nodes = cluster.nodes();
        let named: Option<Vec<NodeId>> = filters.named.as_ref().map(|names| {
            let ids = names.iter().filter_map(|name| cluster.find(name));
            ids.filter(|id| cluster.node(*id).node.is_some()).collect()
        });
        let (candidates, start) = match &named {
            Some(ids) => (&ids[..], 0),
            None => (nodes, cursor.start % nodes.len()),
        };
        if named.is_some() {
            diagnosis.left_out = Some((nodes.len() - candidates.len(), filters.named_by.clone()));
            diagnosis.waits_for = diagnosis.waits_for | filters.named_events;
        }
        let wanted = feasible_nodes_to_find(candidates.len(), cursor.percentage);
        let (tail, head) = (&candidates[start..], &candidates[..start]);
        let mut found = Found { feasible: Vec::with_capacity(wanted), evaluated: 0 };
        for id in tail.iter().chain(head) {
            if found.feasible.len() == wanted {
                break;
            }
            found.evaluated += 1;
            match self.run_filters(cluster.node(*id), filters) {
                Ok(()) => found.feasible.push(*id),
                Err((events, rejection)) => {
                    diagnosis.waits_for = diagnosis.waits_for | events;
                    diagnosis.nodes.push((*id, rejection));
                }
            }
        }
        if named.is_none() {
            cursor.start = (start + found.evaluated) % nodes.len();
        }
        found
    }

    /// Runs the filters in order; the first rejection decides.
    fn run_filters(
        &self,
        node: &NodeInfo,
        filters: &Filters<'_>,
    ) -> Result<(), (Events, Rejection)> {
        let Self { cluster, pod, ref state, .. } = *self;
        if let Some(crowded) = cluster.nominations.crowd(node, pod) {
            for plugin in &filters.plugins {
                let verdict = plugin.filter_changed(state, pod, cluster, &crowded);
                verdict.map_err(|rejection| (plugin.events(), rejection))?;
            }
        }
        filters.plugins.iter().try_for_each(|plugin| {
            plugin.filter(state, pod, node).map_err(|rejection| (plugin.events(), rejection))
        })
    }

    fn choose(&mut self, feasible: &[NodeId], rng: &mut impl RngExt) -> NodeId {
        let mut totals = vec![0; feasible.len()];
        for (plugin, weight) in self.scorers(feasible) {
            for (total, score) in totals.iter_mut().zip(self.scores(plugin, feasible)) {
                *total += score * weight;
            }
        }
        best(feasible, &totals, rng)
    }

    /// Runs PreScore; returns the Score plug-ins that take part, with their weights.
    pub fn scorers(&mut self, feasible: &[NodeId]) -> Vec<(&'a dyn Score, i64)> {
        let (profile, pod, cluster) = (self.profile, self.pod, self.cluster);
        let mut skipped = Vec::new();
        for plugin in &profile.pre_score {
            if plugin.pre_score(&mut self.state, pod, cluster, feasible) == Relevance::Skip {
                skipped.push(plugin.name());
            }
        }
        let relevant = profile.score.iter().filter(|(plugin, _)| !skipped.contains(&plugin.name()));
        relevant.map(|(plugin, weight)| (&**plugin, *weight)).collect()
    }

    /// The normalized score of each node.
    pub fn scores(&self, plugin: &dyn Score, feasible: &[NodeId]) -> Vec<i64> {
        let score = |id: &NodeId| plugin.score(&self.state, self.pod, self.cluster.node(*id));
        let mut scores: Vec<i64> = feasible.iter().map(score).collect();
        plugin.normalize(&mut scores);
        scores
    }

    fn fail(&self, mut diagnosis: Diagnosis) -> Box<Refusal> {
        let Self { profile, cluster, pod, ref state } = *self;
        let fits = |node: &NodeInfo| {
            cluster.nominations.crowd(node, pod).iter().chain([node]).try_for_each(|node| {
                let mut plugins = profile.filter.iter();
                plugins.try_for_each(|plugin| plugin.filter_changed(state, pod, cluster, node))
            })
        };
        let mut remedy = PostFilterResult::default();
        let mut messages = Vec::new();
        for plugin in &profile.post_filter {
            let result = plugin.post_filter(state, pod, cluster, &diagnosis, &fits);
            if !result.message.is_empty() {
                messages.push(result.message.clone());
            }
            if result.preempt.is_some() || result.awaits.is_some() {
                remedy = result;
                break;
            }
        }
        diagnosis.post_filter = messages.join(", ");
        let error = FitError::Rejected { total: cluster.nodes().len(), diagnosis };
        Box::new(Refusal { error, remedy })
    }
}

/// Number of feasible nodes after which the search stops, as upstream: all of up to 100; of more,
/// 50 % less one for every 125 nodes, at least 5 % and at least 100 nodes.
fn feasible_nodes_to_find(nodes: usize, percentage: u8) -> usize {
    if nodes < MIN_FEASIBLE || percentage >= 100 {
        return nodes;
    }
    let percent = match percentage {
        0 => 50_usize.saturating_sub(nodes / 125).max(MIN_PERCENT),
        percentage => usize::from(percentage),
    };
    (nodes * percent / 100).max(MIN_FEASIBLE)
}

/// One of the nodes with the highest total, each with the same probability.
fn best(feasible: &[NodeId], totals: &[i64], rng: &mut impl RngExt) -> NodeId {
    let max = totals.iter().max().copied().unwrap_or_default();
    let ties = totals.iter().filter(|total| **total == max).count();
    let pick = if ties > 1 { rng.random_range(0..ties) } else { 0 };
    let mut winners = feasible.iter().zip(totals).filter(|(_, total)| **total == max);
    let (node, _) = winners.nth(pick).expect("there is a node with the highest total");
    *node
}
