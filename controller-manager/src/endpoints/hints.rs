//! Topology hints: the zones and nodes whose traffic an endpoint should take.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::order::CollectOrdered;
use client::light::Node;
use objects::quantity::Quantity;

use super::objects::{Endpoint, Hints, Named};
use crate::objects::{Light, Service};

pub const ZONE: &str = "topology.kubernetes.io/zone";

/// Highest expected load of an endpoint relative to an even spread, as upstream.
const MAX_LOAD: f64 = 1.2;

/// Allocatable CPU by zone.
pub type Zones = BTreeMap<String, f64>;

/// True if endpoints are allocated to zones in proportion to their CPU.
pub fn is_automatic(service: &Service) -> bool {
    let mode = service
        .annotation("service.kubernetes.io/topology-aware-hints")
        .or_else(|| service.annotation("service.kubernetes.io/topology-mode"));
    matches!(mode, Some("Auto" | "auto"))
}

/// The zones of the ready workers; none if one of them lacks its zone or CPU.
pub fn zones(nodes: &[Arc<Node>]) -> Zones {
    let mut zones = Zones::new();
    for node in nodes.iter().filter(|node| {
        node.is_ready() && node.label("node-role.kubernetes.io/control-plane").is_none()
    }) {
        let cpu = node.status.allocatable.get("cpu").and_then(|cpu| Quantity::parse(cpu).ok());
        let Some((zone, cpu)) = node.label(ZONE).zip(cpu.filter(|cpu| !cpu.is_zero())) else {
            return Zones::new();
        };
        *zones.entry(zone.to_owned()).or_default() += cpu.as_float();
    }
    zones
}

/// Adds hints to the ready endpoints of one address family.
pub fn add(service: &Service, zones: &Zones, mut endpoints: Vec<&mut Endpoint>) {
    endpoints.retain(|endpoint| endpoint.conditions.ready == Some(true));
    if is_automatic(service) {
        let own: Option<Vec<String>> =
            endpoints.iter().map(|endpoint| endpoint.zone.clone()).collect();
        let allocated = own.and_then(|own| allocate(zones, own)).unwrap_or_default();
        for (endpoint, zone) in endpoints.into_iter().zip(allocated) {
            endpoint.hints = hints(Some(zone), None);
        }
    } else if let Some(preference) = &service.spec.traffic_distribution {
        for endpoint in endpoints {
            let node = endpoint.node_name.clone().filter(|_| preference == "PreferSameNode");
            endpoint.hints = hints(endpoint.zone.clone(), node);
        }
    }
}

fn hints(zone: Option<String>, node: Option<String>) -> Option<Hints> {
    (zone.is_some() || node.is_some()).then(|| Hints {
        for_zones: Vec::from_iter(zone.map(|name| Named { name })),
        for_nodes: Vec::from_iter(node.map(|name| Named { name })),
    })
}

/// The zone that each endpoint serves: its own, unless another would be overloaded without it.
fn allocate(zones: &Zones, mut served: Vec<String>) -> Option<Vec<String>> {
    let per_cpu = served.len() as f64 / zones.values().sum::<f64>();
    let mut needed: BTreeMap<&String, usize> = zones
        .iter()
        .map(|(zone, cpu)| (zone, (cpu * per_cpu / MAX_LOAD).ceil() as usize))
        .collect_map();
    if zones.len() < 2 || needed.values().sum::<usize>() > served.len() {
        return None;
    }
    let mut spare = Vec::new();
    for zone in &mut served {
        match needed.iter_mut().find(|(known, count)| ***known == *zone && **count > 0) {
            Some((_, count)) => *count -= 1,
            None => spare.push(zone),
        }
    }
    let short = needed.into_iter().flat_map(|(zone, count)| std::iter::repeat_n(zone, count));
    spare.into_iter().zip(short).for_each(|(spare, zone)| spare.clone_from(zone));
    Some(served)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_follow_the_cpu_of_zones() {
        let zones = Zones::from([("a".to_owned(), 8.0), ("b".to_owned(), 4.0)]);
        for (own, served) in
            [("ab", None), ("aab", Some("aab")), ("abb", Some("aba")), ("aaaaaa", Some("aaaabb"))]
        {
            let allocated = allocate(&zones, own.chars().map(String::from).collect());
            assert_eq!(allocated.map(|zones| zones.concat()).as_deref(), served, "{own}");
        }
    }
}
