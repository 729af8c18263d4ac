//! The charge of one write to one quota.

use base::order::Order;
use jiff::Timestamp;
use serde_json::Value;

use super::scope::{has_deadline, in_scope};
use super::usage::{Amounts, VOLUME_CLAIMS, amounts, counted_resource, usage};
use crate::amounts::amount;
use crate::fields::{items, text};
use crate::quantity::Quantity;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("failed quota: {quota}: must specify {}", missing.join("; "))]
    Unspecified { quota: String, missing: Vec<String> },
    #[error("status unknown for quota: {quota}, resources: {}", limits.join(","))]
    Uncounted { quota: String, limits: Vec<String> },
    #[error("exceeded quota: {quota}, requested: {requested}, used: {used}, limited: {limited}")]
    Exceeded { quota: String, requested: String, used: String, limited: String },
}

/// True for updates that can raise an object's usage or move it into another scope.
pub fn is_charged_update(resource: &str, subresource: &str, object: &Value, old: &Value) -> bool {
    match (resource, subresource) {
        ("pods", "") => has_deadline(object) != has_deadline(old),
        ("pods", "resize") | ("services" | VOLUME_CLAIMS, "") => true,
        _ => false,
    }
}

/// The entries of `status.used` that the write raises, with their new values. Limits are those of
/// `status.hard`, so a quota acts once the controller has counted it.
pub fn charge(
    quota: &Value,
    resource: &str,
    object: &Value,
    old: Option<&Value>,
    now: Timestamp,
) -> Result<Amounts, Refusal> {
    let mut hard = amounts(quota, "status.hard");
    hard.retain(|limit, _| counted_resource(limit) == Some(resource));
    if hard.is_empty() || !in_scope(quota, resource, object) {
        return Ok(Amounts::new());
    }
    let name = text(quota, "metadata.name").to_owned();
    let missing: Vec<String> = hard.keys().filter_map(|limit| unspecified(object, limit)).collect();
    if !missing.is_empty() {
        return Err(Refusal::Unspecified { quota: name, missing });
    }
    let used = amounts(quota, "status.used");
    if !hard.keys().all(|limit| used.contains_key(limit)) {
        return Err(Refusal::Uncounted { quota: name, limits: hard.into_keys().collect() });
    }
    let old = old.filter(|old| in_scope(quota, resource, old));
    let before = old.map(|old| usage(resource, old, now)).unwrap_or_default();
    let mut requested = usage(resource, object, now);
    requested.retain(|limit, amount| {
        *amount = *amount - before.get(limit).copied().unwrap_or(Quantity::ZERO);
        hard.contains_key(limit) && *amount > Quantity::ZERO
    });
    let raised: Amounts =
        requested.iter().map(|(limit, amount)| (limit.clone(), used[limit] + *amount)).collect();
    hard.retain(|limit, most| raised.get(limit).is_some_and(|total| *total > *most));
    if hard.is_empty() {
        return Ok(raised);
    }
    let show = |amounts: &Amounts| {
        hard.keys().map(|limit| format!("{limit}={}", amounts[limit])).collect::<Vec<_>>().join(",")
    };
    Err(Refusal::Exceeded {
        quota: name,
        requested: show(&requested),
        used: show(&used),
        limited: show(&hard),
    })
}

/// The containers that leave a limited amount of CPU or memory open, as part of a message.
fn unspecified(pod: &Value, limit: &str) -> Option<String> {
    let (kind, name) = limit.split_once('.').unwrap_or(("requests", limit));
    let is_sized_as_whole = ["spec.resources.requests", "spec.resources.limits"]
        .iter()
        .any(|path| !amounts(pod, path).is_empty());
    if !matches!(name, "cpu" | "memory") || is_sized_as_whole {
        return None;
    }
    let mut open: Vec<&str> = items(pod, "spec.containers")
        .iter()
        .chain(items(pod, "spec.initContainers"))
        .filter(|container| amount(&container["resources"], kind, name).is_none())
        .map(|container| text(container, "name"))
        .collect();
    open.order();
    (!open.is_empty()).then(|| format!("{limit} for: {}", open.join(",")))
}
