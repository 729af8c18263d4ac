//! The devices that ResourceSlices publish, indexed by node.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use client::light::Node;
use client::placement::Term;
use client::placement::devices::taint_by_rule;
use kube::core::DynamicObject;
use objects::fields::{flag, items, map, number, text};
use objects::quantity::Quantity;
use serde_json::Value;

use super::capacity::quantity;
use super::selector::Domains;
use crate::cluster::Devices;

/// Index into `Inventory::devices`.
pub(super) type DeviceId = usize;

/// Index into `Inventory::counters`.
pub(super) type CounterId = usize;

/// The nodes that can use a slice, a device or an allocation.
pub(super) enum Reach {
    Node(String),
    Terms(Vec<Term>),
    All,
}

impl Reach {
    pub fn of(holder: &Value) -> Self {
        match (text(holder, "nodeName"), items(holder, "nodeSelector.nodeSelectorTerms")) {
            ("", []) => Self::All,
            ("", terms) => {
                let compile = |term: &Value| {
                    Term::of(&serde_json::from_value(term.clone()).unwrap_or_default())
                };
                Self::Terms(terms.iter().map(compile).collect())
            }
            (name, _) => Self::Node(name.to_owned()),
        }
    }

    pub fn includes(&self, node: &Node) -> bool {
        match self {
            Self::Node(name) => node.metadata.name.as_ref() == Some(name),
            Self::Terms(terms) => terms.iter().any(|term| term.matches(node)),
            Self::All => true,
        }
    }
}

pub(super) struct Device {
    slice: Arc<DynamicObject>,
    index: usize,
    pub is_shared: bool,
    pub attributes: Domains,
    pub capacity: Domains,
    /// Those that keep new claims away.
    pub taints: Vec<Value>,
    /// The parts of a larger device that this partition takes.
    pub counters: Vec<(CounterId, Quantity)>,
}

impl Device {
    pub fn json(&self) -> &Value {
        &self.slice.data["spec"]["devices"][self.index]
    }

    /// Driver, pool and name.
    pub fn id(&self) -> [&str; 3] {
        let spec = &self.slice.data["spec"];
        [text(spec, "driver"), text(spec, "pool.name"), text(self.json(), "name")]
    }

    /// The object with its `nodeName` or `nodeSelector`.
    pub fn location(&self) -> &Value {
        let spec = &self.slice.data["spec"];
        if flag(spec, "perDeviceNodeSelection") { self.json() } else { spec }
    }
}

#[derive(Default)]
pub(super) struct Inventory {
    pub devices: Vec<Device>,
    /// Totals of the shared counters.
    pub counters: Vec<Quantity>,
    /// Pools that are being updated or contradict themselves; their devices are left out.
    pub unusable: Vec<(Reach, String)>,
    by_name: HashMap<String, DeviceId>,
    by_node: HashMap<String, Vec<DeviceId>>,
    networked: Vec<(Reach, DeviceId)>,
}

impl Inventory {
    pub fn of(caches: &Devices) -> Self {
        let (slices, rules) = (caches.slices.list_namespace(""), caches.taint_rules.list());
        let mut pools = BTreeMap::<_, Vec<_>>::new();
        for slice in &slices {
            let pool = (text(&slice.data, "spec.driver"), text(&slice.data, "spec.pool.name"));
            pools.entry(pool).or_default().push(slice);
        }
        let mut inventory = Self::default();
        for ((driver, pool), mut slices) in pools {
            let generation = |slice: &DynamicObject| number(&slice.data, "spec.pool.generation");
            let newest = slices.iter().map(|slice| generation(slice)).max();
            slices.retain(|slice| Some(generation(slice)) == newest);
            match inventory.read_pool(&slices) {
                Some(devices) => {
                    devices.into_iter().for_each(|device| inventory.add(device, &rules))
                }
                None => {
                    let reaches = slices.iter().map(|slice| Reach::of(&slice.data["spec"]));
                    inventory
                        .unusable
                        .extend(reaches.map(|reach| (reach, format!("{driver}/{pool}"))));
                }
            }
        }
        inventory
    }

    /// `None` if a slice or a counter is missing, or a name occurs twice.
    fn read_pool(&mut self, slices: &[&Arc<DynamicObject>]) -> Option<Vec<Device>> {
        (slices.first()?.data["spec"]["pool"]["resourceSliceCount"] == slices.len())
            .then_some(())?;
        let mut ids = HashMap::new();
        for slice in slices {
            for (key, total) in counters(items(&slice.data, "spec.sharedCounters"), "name") {
                ids.insert(key, self.counters.len()).is_none().then_some(())?;
                self.counters.push(total);
            }
        }
        let (mut devices, mut names) = (Vec::new(), HashSet::new());
        for &slice in slices {
            let driver = text(&slice.data, "spec.driver");
            for (index, json) in items(&slice.data, "spec.devices").iter().enumerate() {
                names.insert(text(json, "name")).then_some(())?;
                let consumed = counters(items(json, "consumesCounters"), "counterSet");
                devices.push(Device {
                    slice: slice.clone(),
                    index,
                    is_shared: flag(json, "allowMultipleAllocations"),
                    attributes: Domains::of(json, "attributes", driver),
                    capacity: Domains::of(json, "capacity", driver),
                    taints: items(json, "taints").to_vec(),
                    counters: consumed
                        .map(|(key, amount)| Some((*ids.get(&key)?, amount)))
                        .collect::<Option<_>>()?,
                });
            }
        }
        Some(devices)
    }

    fn add(&mut self, mut device: Device, rules: &[Arc<DynamicObject>]) {
        for rule in rules {
            let taint = taint_by_rule(&rule.data["spec"], device.id());
            device.taints.extend(taint.cloned());
        }
        device.taints.retain(|taint| matches!(text(taint, "effect"), "NoSchedule" | "NoExecute"));
        let id = self.devices.len();
        match Reach::of(device.location()) {
            Reach::Node(name) => self.by_node.entry(name).or_default().push(id),
            reach @ (Reach::Terms(_) | Reach::All) => self.networked.push((reach, id)),
        }
        self.by_name.insert(device.id().join("/"), id);
        self.devices.push(device);
    }

    /// The device of an allocation result.
    pub fn find(&self, result: &Value) -> Option<DeviceId> {
        let name = ["driver", "pool", "device"].map(|field| text(result, field)).join("/");
        self.by_name.get(&name).copied()
    }

    /// Devices that are ready at once come first.
    pub fn reachable(&self, node: &Node) -> Vec<DeviceId> {
        let local = node.metadata.name.as_ref().and_then(|name| self.by_node.get(name));
        let networked = self.networked.iter().filter(|(reach, _)| reach.includes(node));
        let mut all: Vec<_> =
            local.into_iter().flatten().chain(networked.map(|(_, id)| id)).copied().collect();
        all.sort_by_key(|id| !items(self.devices[*id].json(), "bindingConditions").is_empty());
        all
    }
}

/// Amounts by the name of the set, which is in the field `set`, and of the counter.
fn counters<'a>(
    sets: &'a [Value],
    set: &'static str,
) -> impl Iterator<Item = ((&'a str, &'a str), Quantity)> {
    sets.iter().flat_map(move |entry| {
        map(entry, "counters").into_iter().flatten().filter_map(move |(name, counter)| {
            Some(((text(entry, set), name.as_str()), quantity(&counter["value"])?))
        })
    })
}
