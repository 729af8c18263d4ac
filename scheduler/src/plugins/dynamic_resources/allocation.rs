//! The `status.allocation` of a claim.

use std::sync::Arc;

use base::order::CollectOrdered;
use client::light::resource_claim::{Allocated, Allocation, Claim, Configuration, Grant};
use client::light::{Amount, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm};

use super::request::applies;
use super::search::Pick;

/// `picks` are those of all claims of the pod.
pub(super) fn allocation(claim: &Arc<Claim>, picks: &[&Pick<'_>], node: &str) -> Allocation {
    let picks: Vec<_> = picks.iter().copied().filter(|pick| pick.request.is_of(claim)).collect();
    let results = picks.iter().map(|pick| result(pick)).collect();
    let term = Some(node_term(&picks, node)).filter(|term| *term != NodeSelectorTerm::default());
    Allocation {
        devices: Allocated { results, config: configuration(claim, &picks) },
        node_selector: term.map(|term| NodeSelector { node_selector_terms: vec![term] }),
        allocation_timestamp: None,
    }
}

fn result(Pick { request, device, shares, .. }: &Pick<'_>) -> Grant {
    let [driver, pool, name] = device.id().map(str::to_owned);
    let consumed = shares.iter().map(|share| (share.name.to_owned(), Amount(Some(share.amount))));
    Grant {
        request: request.name.clone(),
        driver,
        pool,
        device: name,
        share_id: device.is_shared.then(|| uuid::Uuid::new_v4().to_string()),
        admin_access: request.terms.admin_access,
        tolerations: request.terms.tolerations.clone(),
        consumed_capacity: consumed.collect_map(),
        binding_conditions: device.published().binding_conditions.clone(),
        binding_failure_conditions: device.published().binding_failure_conditions.clone(),
    }
}

/// That of each class once, then the claim's own without that of alternatives not chosen.
fn configuration(claim: &Claim, picks: &[&Pick<'_>]) -> Vec<Configuration> {
    let mut requests: Vec<_> = picks.iter().map(|pick| pick.request).collect();
    requests.dedup_by(|one, other| one.name == other.name);
    let mut all = Vec::new();
    for request in &requests {
        let alike = requests
            .iter()
            .filter(|other| other.class.metadata.name == request.class.metadata.name);
        let names: Vec<_> = alike.map(|other| other.name.clone()).collect();
        for config in request.class.spec.config.iter().filter(|_| names[0] == request.name) {
            let (source, requests) = ("FromClass".into(), names.clone());
            all.push(Configuration { source, requests, ..config.clone() });
        }
    }
    for config in &claim.spec.devices.config {
        if requests.is_empty() || requests.iter().any(|one| applies(&config.requests, &one.name)) {
            all.push(Configuration { source: "FromClaim".into(), ..config.clone() });
        }
    }
    all
}

/// The nodes that reach all devices; empty for any. A device's selector has exactly one term.
fn node_term(picks: &[&Pick<'_>], node: &str) -> NodeSelectorTerm {
    let devices = || picks.iter().map(|pick| pick.device);
    if devices().any(|device| !device.location().0.is_empty() || device.published().binds_to_node) {
        let (key, operator) = ("metadata.name".into(), "In".into());
        let named = NodeSelectorRequirement { key, operator, values: Some(vec![node.into()]) };
        return NodeSelectorTerm { match_fields: Some(vec![named]), match_expressions: None };
    }
    let merged = |field: fn(&NodeSelectorTerm) -> &Option<Vec<NodeSelectorRequirement>>| {
        let terms = devices().flat_map(|device| &device.location().1.node_selector_terms);
        let mut rules: Vec<_> = terms.flat_map(field).flatten().cloned().collect();
        rules.dedup();
        (!rules.is_empty()).then_some(rules)
    };
    NodeSelectorTerm {
        match_expressions: merged(|term| &term.match_expressions),
        match_fields: merged(|term| &term.match_fields),
    }
}

/// True if the claim's devices have met their binding conditions; an error if one has failed.
pub(super) fn is_prepared(claim: &Claim) -> Result<bool, String> {
    let mut is_prepared = true;
    for result in claim.status.allocation.iter().flat_map(|one| &one.devices.results) {
        let id = (&result.driver, &result.pool, &result.device, &result.share_id);
        let status = claim
            .status
            .devices
            .iter()
            .find(|one| (&one.driver, &one.pool, &one.device, &one.share_id) == id);
        let holds = |kind: &String| {
            let mut conditions = status.into_iter().flat_map(|status| &status.conditions);
            conditions.any(|known| known.type_ == *kind && known.status == "True")
        };
        if let Some(failure) = result.binding_failure_conditions.iter().find(|kind| holds(kind)) {
            return Err(format!("device {:?} has the condition {failure:?}", result.device));
        }
        is_prepared &= result.binding_conditions.iter().all(holds);
    }
    Ok(is_prepared)
}
