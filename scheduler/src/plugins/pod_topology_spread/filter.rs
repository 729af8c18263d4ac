//! Topology spread constraints with `DoNotSchedule`.

use std::sync::Arc;

use client::cache::Term;

use super::PodTopologySpread;
use super::eligible_nodes::{has_topology_keys, is_included};
use crate::cluster::{Cluster, NodeInfo, PodInfo, SpreadRule, Tally};
use crate::framework::{
    CycleState, Events, Filter, Nodes, Plugin, PreFilter, Rejection, Relevance,
};
use crate::plugins::malformed::check_rules;
use crate::plugins::topology_counts::Domains;

const SKEW_EXCEEDED: &str = "node(s) didn't match pod topology spread constraints";
const UNLABELLED: &str =
    "node(s) didn't match pod topology spread constraints (missing required label)";

/// Counts for each strict constraint, in the pod's order.
#[derive(Clone)]
struct StrictCounts(Vec<DomainCounts>);

/// The counts, and the smallest of each constraint.
struct StrictConstraints(Arc<StrictCounts>, Vec<i64>);

impl StrictCounts {
    /// A domain without matching pods counts too: it has the minimum.
    fn count(&mut self, pod: &PodInfo, node: &NodeInfo, amount: impl Fn(&SpreadRule) -> i64) {
        if !has_topology_keys(node, strict(pod)) {
            return;
        }
        for (rule, domains) in strict(pod).zip(&mut self.0) {
            if let Some(domain) = node.domain(&rule.topology_key)
                && is_included(rule, pod, node)
            {
                *domains.counts.entry(domain).or_default() += amount(rule);
            }
        }
    }
}

impl Tally for StrictCounts {
    fn of(pod: &PodInfo, cluster: &Cluster) -> Self {
        let empty = |rule: &SpreadRule| DomainCounts {
            counts: Domains::default(),
            self_match: i64::from(rule.counts(pod, pod)),
        };
        let mut all = Self(strict(pod).map(empty).collect());
        for node in cluster.nodes().iter().map(|id| cluster.node(*id)) {
            all.count(pod, node, |_| 0);
        }
        let sets: Vec<_> = strict(pod).map(|rule| rule.required_labels(pod)).collect();
        cluster.for_each_labelled(&sets, |other, node| all.add(pod, cluster, other, node, 1));
        all
    }

    fn add(&mut self, pod: &PodInfo, _: &Cluster, other: &PodInfo, node: &NodeInfo, amount: i64) {
        self.count(pod, node, |rule| {
            amount * i64::from(!other.deleting && rule.counts(pod, other))
        });
    }
}

#[derive(Clone)]
struct DomainCounts {
    /// Number of matching pods in each domain.
    counts: Domains,
    /// 1 if the constraint counts the pod itself.
    self_match: i64,
}

/// Difference to the counted pods in one topology domain.
#[derive(Clone, Copy, Default)]
struct CountChange {
    domain: Option<Term>,
    amount: i64,
}

impl CountChange {
    fn of(self, domain: Term) -> i64 {
        if self.domain == Some(domain) { self.amount } else { 0 }
    }
}

impl DomainCounts {
    fn count(&self, domain: Term, change: CountChange) -> i64 {
        self.counts.get(&domain).copied().unwrap_or(0) + change.of(domain)
    }

    /// The smallest count of any topology domain; 0 while there are fewer than `min_domains`.
    fn find_minimum(&self, rule: &SpreadRule, change: CountChange) -> i64 {
        if i64::try_from(self.counts.len()).unwrap_or(i64::MAX) < rule.min_domains {
            return 0;
        }
        self.counts.iter().map(|(domain, count)| count + change.of(*domain)).min().unwrap_or(0)
    }

    fn check(
        &self,
        rule: &SpreadRule,
        node: &NodeInfo,
        minimum: i64,
        change: CountChange,
    ) -> Result<(), Rejection> {
        let Some(domain) = node.domain(&rule.topology_key) else {
            return Err(Rejection::final_(UNLABELLED));
        };
        let minimum = if change.amount == 0 { minimum } else { self.find_minimum(rule, change) };
        if self.count(domain, change) + self.self_match - minimum > rule.max_skew {
            return Err(Rejection::resolvable(SKEW_EXCEEDED));
        }
        Ok(())
    }
}

fn strict(pod: &PodInfo) -> impl Iterator<Item = &SpreadRule> {
    pod.spread().iter().filter(|rule| rule.strict)
}

impl Plugin for PodTopologySpread {
    fn name(&self) -> &'static str {
        "PodTopologySpread"
    }

    fn events(&self) -> Events {
        Events::PODS | Events::TOPOLOGY
    }
}

impl PreFilter for PodTopologySpread {
    fn pre_filter(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
    ) -> Result<(Relevance, Nodes), Rejection> {
        check_rules(pod)?;
        if strict(pod).next().is_none() {
            return Ok((Relevance::Skip, Nodes::All));
        }
        let counted = cluster.tally::<StrictCounts>(pod);
        let minimum = |(rule, domains): (_, &DomainCounts)| {
            domains.find_minimum(rule, CountChange::default())
        };
        let minima = strict(pod).zip(&counted.0).map(minimum).collect();
        state.insert(StrictConstraints(counted, minima));
        Ok((Relevance::Relevant, Nodes::All))
    }
}

impl Filter for PodTopologySpread {
    fn filter(&self, state: &CycleState, pod: &PodInfo, node: &NodeInfo) -> Result<(), Rejection> {
        let Some(StrictConstraints(spread, minima)) = state.get() else { return Ok(()) };
        let mut rules = strict(pod).zip(&spread.0).zip(minima);
        rules.try_for_each(|((rule, domains), minimum)| {
            domains.check(rule, node, *minimum, CountChange::default())
        })
    }

    fn filter_changed(
        &self,
        state: &CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
        changed: &NodeInfo,
    ) -> Result<(), Rejection> {
        let Some(StrictConstraints(spread, minima)) = state.get() else { return Ok(()) };
        let before = cluster.find(&changed.name).map(|id| cluster.node(id));
        let counted = has_topology_keys(changed, strict(pod));
        strict(pod).zip(&spread.0).zip(minima).try_for_each(|((rule, domains), minimum)| {
            let mut change = CountChange::default();
            if let Some(before) = before
                && counted
                && is_included(rule, pod, changed)
            {
                let amount = rule.count_on(pod, changed) - rule.count_on(pod, before);
                change = CountChange { domain: changed.domain(&rule.topology_key), amount };
            }
            domains.check(rule, changed, *minimum, change)
        })
    }
}
