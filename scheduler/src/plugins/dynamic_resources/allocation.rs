//! The `status.allocation` of a claim.

use std::sync::Arc;

use kube::core::DynamicObject;
use objects::fields::{flag, items, text};
use serde_json::{Value, json};

use super::request::applies;
use super::search::Pick;

/// `picks` are those of all claims of the pod.
pub(super) fn allocation(claim: &Arc<DynamicObject>, picks: &[&Pick<'_>], node: &str) -> Value {
    let picks: Vec<_> = picks.iter().copied().filter(|pick| pick.request.is_of(claim)).collect();
    let results: Vec<_> = picks.iter().map(|pick| result(pick)).collect();
    let mut allocation = json!({"devices": {"results": results}});
    if let config @ [_, ..] = &configuration(claim, &picks)[..] {
        allocation["devices"]["config"] = config.into();
    }
    if let term @ Value::Object(_) = node_term(&picks, node) {
        allocation["nodeSelector"] = json!({"nodeSelectorTerms": [term]});
    }
    allocation
}

fn result(Pick { request, device, shares, .. }: &Pick<'_>) -> Value {
    let [driver, pool, name] = device.id();
    let mut result =
        json!({"request": request.name, "driver": driver, "pool": pool, "device": name});
    for (source, field) in [
        (&request.json, "adminAccess"),
        (&request.json, "tolerations"),
        (device.json(), "bindingConditions"),
        (device.json(), "bindingFailureConditions"),
    ] {
        if let Some(value) = source.get(field) {
            result[field] = value.clone();
        }
    }
    if device.is_shared {
        result["shareID"] = uuid::Uuid::new_v4().to_string().into();
    }
    for share in shares {
        result["consumedCapacity"][share.name] = share.amount.to_string().into();
    }
    result
}

/// That of each class once, then the claim's own without that of alternatives not chosen.
fn configuration(claim: &DynamicObject, picks: &[&Pick<'_>]) -> Vec<Value> {
    let mut requests: Vec<_> = picks.iter().map(|pick| pick.request).collect();
    requests.dedup_by(|one, other| one.name == other.name);
    let mut all = Vec::new();
    for request in &requests {
        let alike = requests
            .iter()
            .filter(|other| other.class.metadata.name == request.class.metadata.name);
        let names: Vec<_> = alike.map(|other| &other.name).collect();
        for config in
            items(&request.class.data, "spec.config").iter().filter(|_| *names[0] == request.name)
        {
            all.push(json!({"source": "FromClass", "requests": names, "opaque": config["opaque"]}));
        }
    }
    for config in items(&claim.data, "spec.devices.config") {
        if requests.is_empty() || requests.iter().any(|request| applies(config, &request.name)) {
            all.push(objects::patch::merge(config, &json!({"source": "FromClaim"})));
        }
    }
    all
}

/// The nodes that reach all devices; null for any. A device's selector has exactly one term.
fn node_term(picks: &[&Pick<'_>], node: &str) -> Value {
    let devices = || picks.iter().map(|pick| pick.device);
    if devices().any(|device| {
        !text(device.location(), "nodeName").is_empty() || flag(device.json(), "bindsToNode")
    }) {
        return json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]});
    }
    let mut term = Value::Null;
    for field in ["matchExpressions", "matchFields"] {
        let terms =
            devices().flat_map(|device| items(device.location(), "nodeSelector.nodeSelectorTerms"));
        let mut rules: Vec<_> = terms.flat_map(|term| items(term, field)).cloned().collect();
        rules.dedup();
        if !rules.is_empty() {
            term[field] = rules.into();
        }
    }
    term
}

/// True if the claim's devices have met their binding conditions; an error if one has failed.
pub(super) fn is_prepared(claim: &DynamicObject) -> Result<bool, String> {
    let mut is_prepared = true;
    for result in items(&claim.data, "status.allocation.devices.results") {
        let is_its = |status: &&Value| {
            ["driver", "pool", "device", "shareID"].iter().all(|key| status[key] == result[key])
        };
        let status = items(&claim.data, "status.devices").iter().find(is_its);
        let conditions = status.map_or(&[][..], |status| items(status, "conditions"));
        let holds = |kind: &Value| {
            conditions.iter().any(|known| known["type"] == *kind && known["status"] == "True")
        };
        if let Some(failure) =
            items(result, "bindingFailureConditions").iter().find(|kind| holds(kind))
        {
            return Err(format!("device {} has the condition {failure}", result["device"]));
        }
        is_prepared &= items(result, "bindingConditions").iter().all(holds);
    }
    Ok(is_prepared)
}
