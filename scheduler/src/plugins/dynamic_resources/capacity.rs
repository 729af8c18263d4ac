//! The share of a device's capacity that a request consumes.

use client::light::resource_claim::Terms;
use client::light::resource_slice::Policy;
use objects::quantity::Quantity;

use super::inventory::Device;
use super::selector::qualified;

pub(super) struct Share<'a> {
    pub name: &'a str,
    pub amount: Quantity,
    pub total: Quantity,
}

/// One share of each capacity if the device can be shared. `None` if it cannot satisfy the request
/// even when it is unused.
pub(super) fn shares<'a>(terms: &Terms, device: &'a Device) -> Option<Vec<Share<'a>>> {
    let (requests, capacities) = (&terms.capacity.requests, &device.published().capacity);
    let driver = device.id()[0];
    let is_same = |one: &str, other: &str| qualified(one, driver) == qualified(other, driver);
    for (name, amount) in requests {
        if capacities.iter().find(|(key, _)| is_same(key, name))?.1.value.0 < amount.0 {
            return None;
        }
    }
    let shares = capacities.iter().filter(|_| device.is_shared).map(|(name, capacity)| {
        let (total, policy) = (capacity.value.0?, capacity.request_policy.as_deref());
        let amount = match (requests.iter().find(|(key, _)| is_same(key, name)), policy) {
            (Some((_, amount)), Some(policy)) => rounded(amount.0?, policy)?,
            (Some((_, amount)), None) => amount.0?,
            (None, _) => policy.and_then(|policy| policy.default.0).unwrap_or(total),
        };
        Some(Share { name, amount, total })
    });
    shares.collect()
}

/// The smallest amount from `wanted` up that the policy allows.
fn rounded(wanted: Quantity, policy: &Policy) -> Option<Quantity> {
    if let values @ [_, ..] = &policy.valid_values[..] {
        return values.iter().filter_map(|value| value.0).filter(|value| *value >= wanted).min();
    }
    let range = &policy.valid_range;
    let Some(min) = range.min.0 else { return Some(wanted) };
    let mut amount = wanted.max(min);
    if let Some(step) = range.step.0 {
        let above = (amount - min).milli_value().unsigned_abs();
        let above = above.checked_next_multiple_of(step.milli_value().unsigned_abs())?;
        amount = min + Quantity::from_milli(above.try_into().ok()?, step.format());
    }
    range.max.0.is_none_or(|max| amount <= max).then_some(amount)
}
