//! The part of the inventory that is allocated.

use std::collections::HashMap;

use client::light::resource_claim::Allocation;
use objects::quantity::Quantity;

use super::inventory::{CounterId, DeviceId, Inventory};

#[derive(Default)]
pub(super) struct Usage {
    pub devices: HashMap<DeviceId, Held>,
    pub counters: HashMap<CounterId, Quantity>,
}

#[derive(Default)]
pub(super) struct Held {
    pub is_exclusive: bool,
    pub capacity: HashMap<String, Quantity>,
}

impl Usage {
    /// Adds the `status.allocation` of a claim.
    pub fn add(&mut self, allocation: &Allocation, inventory: &Inventory) {
        for result in &allocation.devices.results {
            let Some(id) = inventory.find(result).filter(|_| result.admin_access != Some(true))
            else {
                continue;
            };
            let device = &inventory.devices[id];
            // A shared device takes its counters once.
            let held = self.devices.entry(id).or_insert_with(|| {
                for (counter, amount) in &device.counters {
                    let used = self.counters.entry(*counter).or_insert(Quantity::ZERO);
                    *used = *used + *amount;
                }
                Held::default()
            });
            held.is_exclusive |= !device.is_shared || result.share_id.is_none();
            for (name, amount) in &result.consumed_capacity {
                let used = held.capacity.entry(name.clone()).or_insert(Quantity::ZERO);
                *used = *used + amount.0.unwrap_or(Quantity::ZERO);
            }
        }
    }

    pub fn is_taken(&self, id: DeviceId) -> bool {
        self.devices.get(&id).is_some_and(|held| held.is_exclusive)
    }
}
