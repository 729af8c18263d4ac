//! The share of a device's capacity that a request consumes.

use objects::fields::{items, map};
use objects::quantity::Quantity;
use serde_json::Value;

use super::inventory::Device;
use super::selector::qualified;

pub(super) struct Share<'a> {
    pub name: &'a str,
    pub amount: Quantity,
    pub total: Quantity,
}

pub(super) fn quantity(value: &Value) -> Option<Quantity> {
    match value {
        Value::String(text) => Quantity::parse(text).ok(),
        Value::Number(number) => Quantity::parse(&number.to_string()).ok(),
        _ => None,
    }
}

/// One share of each capacity if the device can be shared. `None` if it cannot satisfy the request
/// even when it is unused.
pub(super) fn shares<'a>(request: &Value, device: &'a Device) -> Option<Vec<Share<'a>>> {
    let driver = device.id()[0];
    let requests = || map(request, "capacity.requests").into_iter().flatten();
    for (name, amount) in requests() {
        if quantity(&device.capacity.find(qualified(name, driver))?["value"]) < quantity(amount) {
            return None;
        }
    }
    let capacities =
        map(device.json(), "capacity").filter(|_| device.is_shared).into_iter().flatten();
    let shares = capacities.map(|(name, capacity)| {
        let (total, policy) = (quantity(&capacity["value"])?, &capacity["requestPolicy"]);
        let amount =
            match requests().find(|(key, _)| qualified(key, driver) == qualified(name, driver)) {
                Some((_, amount)) => rounded(quantity(amount)?, policy)?,
                None => quantity(&policy["default"]).unwrap_or(total),
            };
        Some(Share { name, amount, total })
    });
    shares.collect()
}

/// The smallest amount from `wanted` up that the policy allows.
fn rounded(wanted: Quantity, policy: &Value) -> Option<Quantity> {
    if let values @ [_, ..] = items(policy, "validValues") {
        return values.iter().filter_map(quantity).filter(|value| *value >= wanted).min();
    }
    let range = |field: &str| quantity(&policy["validRange"][field]);
    let Some(min) = range("min") else { return Some(wanted) };
    let mut amount = wanted.max(min);
    if let Some(step) = range("step") {
        let above = (amount - min).milli_value().unsigned_abs();
        let above = above.checked_next_multiple_of(step.milli_value().unsigned_abs())?;
        amount = min + Quantity::from_milli(above.try_into().ok()?, step.format());
    }
    range("max").is_none_or(|max| amount <= max).then_some(amount)
}
