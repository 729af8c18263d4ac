//! The part of the inventory that is allocated.

use std::collections::HashMap;

use objects::fields::{flag, has, items, map};
use objects::quantity::Quantity;
use serde_json::Value;

use super::capacity::quantity;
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
    pub fn add(&mut self, allocation: &Value, inventory: &Inventory) {
        for result in items(allocation, "devices.results") {
            let Some(id) = inventory.find(result).filter(|_| !flag(result, "adminAccess")) else {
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
            held.is_exclusive |= !device.is_shared || !has(result, "shareID");
            for (name, amount) in map(result, "consumedCapacity").into_iter().flatten() {
                let used = held.capacity.entry(name.clone()).or_insert(Quantity::ZERO);
                *used = *used + quantity(amount).unwrap_or(Quantity::ZERO);
            }
        }
    }

    pub fn is_taken(&self, id: DeviceId) -> bool {
        self.devices.get(&id).is_some_and(|held| held.is_exclusive)
    }
}
