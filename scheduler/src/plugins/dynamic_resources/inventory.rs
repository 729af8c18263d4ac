//! The devices that ResourceSlices publish, indexed by node.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use base::order::Order;
use client::light::resource_claim::Grant;
use client::light::resource_slice::{Counters, Published, Slice, TaintRule};
use client::light::{Node, NodeSelector, Taint};
use client::placement::Term;
use objects::quantity::Quantity;

use super::selector::{Domains, Entry};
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
    pub fn of(node_name: &str, selector: &NodeSelector) -> Self {
        match (node_name, &selector.node_selector_terms[..]) {
            ("", []) => Self::All,
            ("", terms) => Self::Terms(terms.iter().map(Term::of).collect()),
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
    slice: Arc<Slice>,
    index: usize,
    pub is_shared: bool,
    pub attributes: Domains,
    pub capacity: Domains,
    /// Those that keep new claims away.
    pub taints: Vec<Taint>,
    /// The parts of a larger device that this partition takes.
    pub counters: Vec<(CounterId, Quantity)>,
}

impl Device {
    pub fn published(&self) -> &Published {
        &self.slice.spec.devices[self.index]
    }

    /// Driver, pool and name.
    pub fn id(&self) -> [&str; 3] {
        [&self.slice.spec.driver, &self.slice.spec.pool.name, &self.published().name]
    }

    /// Its `nodeName` and `nodeSelector`.
    pub fn location(&self) -> (&str, &NodeSelector) {
        let (spec, own) = (&self.slice.spec, self.published());
        match spec.per_device_node_selection {
            true => (&own.node_name, &own.node_selector),
            false => (&spec.node_name, &spec.node_selector),
        }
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
            let pool = (&slice.spec.driver, &slice.spec.pool.name);
            pools.entry(pool).or_default().push(slice);
        }
        let mut inventory = Self::default();
        for ((driver, pool), mut slices) in pools {
            let newest = slices.iter().map(|slice| slice.spec.pool.generation).max();
            slices.retain(|slice| Some(slice.spec.pool.generation) == newest);
            match inventory.read_pool(&slices) {
                Some(devices) => {
                    devices.into_iter().for_each(|device| inventory.add(device, &rules))
                }
                None => {
                    let reaches = slices
                        .iter()
                        .map(|slice| Reach::of(&slice.spec.node_name, &slice.spec.node_selector));
                    inventory
                        .unusable
                        .extend(reaches.map(|reach| (reach, format!("{driver}/{pool}"))));
                }
            }
        }
        inventory
    }

    /// `None` if a slice or a counter is missing, or a name occurs twice.
    fn read_pool(&mut self, slices: &[&Arc<Slice>]) -> Option<Vec<Device>> {
        (slices.first()?.spec.pool.resource_slice_count == slices.len() as i64).then_some(())?;
        let mut ids = HashMap::new();
        for slice in slices {
            for (key, total) in counters(&slice.spec.shared_counters, |set| &set.name) {
                ids.insert(key, self.counters.len()).is_none().then_some(())?;
                self.counters.push(total);
            }
        }
        let (mut devices, mut names) = (Vec::new(), HashSet::new());
        for &slice in slices {
            let driver = &slice.spec.driver;
            for (index, published) in slice.spec.devices.iter().enumerate() {
                names.insert(&published.name).then_some(())?;
                let consumed = counters(&published.consumes_counters, |part| &part.counter_set);
                devices.push(Device {
                    slice: slice.clone(),
                    index,
                    is_shared: published.allow_multiple_allocations,
                    attributes: Domains::of(&published.attributes, driver, |one| {
                        Entry::Attribute(one.clone())
                    }),
                    capacity: Domains::of(&published.capacity, driver, |one| {
                        Entry::Capacity(one.value)
                    }),
                    taints: published.taints.clone(),
                    counters: consumed
                        .map(|(key, amount)| Some((*ids.get(&key)?, amount)))
                        .collect::<Option<_>>()?,
                });
            }
        }
        Some(devices)
    }

    fn add(&mut self, mut device: Device, rules: &[Arc<TaintRule>]) {
        for rule in rules {
            let taint = rule.taint_for(device.id()).cloned();
            device.taints.extend(taint);
        }
        device.taints.retain(|taint| matches!(&*taint.effect, "NoSchedule" | "NoExecute"));
        let (node_name, selector) = device.location();
        let id = self.devices.len();
        match Reach::of(node_name, selector) {
            Reach::Node(name) => self.by_node.entry(name).or_default().push(id),
            reach @ (Reach::Terms(_) | Reach::All) => self.networked.push((reach, id)),
        }
        self.by_name.insert(device.id().join("/"), id);
        self.devices.push(device);
    }

    /// The device of an allocation result.
    pub fn find(&self, result: &Grant) -> Option<DeviceId> {
        let name = format!("{}/{}/{}", result.driver, result.pool, result.device);
        self.by_name.get(&name).copied()
    }

    /// Devices that are ready at once come first.
    pub fn reachable(&self, node: &Node) -> Vec<DeviceId> {
        let local = node.metadata.name.as_ref().and_then(|name| self.by_node.get(name));
        let networked = self.networked.iter().filter(|(reach, _)| reach.includes(node));
        let mut all: Vec<_> =
            local.into_iter().flatten().chain(networked.map(|(_, id)| id)).copied().collect();
        all.order_by_key(|id| !self.devices[*id].published().binding_conditions.is_empty());
        all
    }
}

/// Amounts by the names of the set and of the counter.
fn counters(
    sets: &[Counters],
    set: fn(&Counters) -> &String,
) -> impl Iterator<Item = ((&String, &String), Quantity)> {
    sets.iter().flat_map(move |entry| {
        entry
            .counters
            .iter()
            .filter_map(move |(name, counter)| Some(((set(entry), name), counter.value.0?)))
    })
}
