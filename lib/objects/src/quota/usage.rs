//! Usage of one object, by the names that quotas limit.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::Value;

use crate::amounts::pod_amounts;
use crate::amounts::{amount, quantity};
use crate::fields::{at, ensure, entry, items, items_mut, map, number, text};
use crate::quantity::{Format, Quantity};

pub(super) const VOLUME_CLAIMS: &str = "persistentvolumeclaims";
const DEVICE_CLAIMS: &str = "resourceclaims.resource.k8s.io";
const BY_STORAGE_CLASS: &str = ".storageclass.storage.k8s.io/";
const BY_DEVICE_CLASS: &str = ".deviceclass.resource.k8s.io/devices";
const COMPUTE: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];
/// Resources that are also counted under their plain name.
const PLAIN_COUNTS: [&str; 7] = [
    "configmaps",
    VOLUME_CLAIMS,
    "pods",
    "replicationcontrollers",
    "resourcequotas",
    "secrets",
    "services",
];
/// The most devices that one claim can get; a request for all of them is charged so many.
const ALL_DEVICES: i64 = 32;

pub type Amounts = BTreeMap<String, Quantity>;

/// The resource list at `path`.
pub fn amounts(object: &Value, path: &str) -> Amounts {
    let entries = map(object, path).into_iter().flatten();
    entries.filter_map(|(name, value)| Some((name.clone(), quantity(value)?))).collect()
}

/// The resource whose objects count against a limit; `None` if nothing does.
pub fn counted_resource(limit: &str) -> Option<&str> {
    if let Some(resource) = limit.strip_prefix("count/") {
        return (!matches!(resource, "events" | "events.events.k8s.io")).then_some(resource);
    }
    let is_of_pods = match limit.split_once('.') {
        Some(("limits", name)) => COMPUTE.contains(&name),
        Some(("requests", name)) => is_native(name) || name.contains('/'),
        _ => is_native(limit),
    };
    match limit {
        "services.nodeports" | "services.loadbalancers" => Some("services"),
        _ if limit == "requests.storage" || limit.contains(BY_STORAGE_CLASS) => Some(VOLUME_CLAIMS),
        _ if limit.ends_with(BY_DEVICE_CLASS) => Some(DEVICE_CLAIMS),
        _ if is_of_pods => Some("pods"),
        _ => PLAIN_COUNTS.contains(&limit).then_some(limit),
    }
}

fn is_native(name: &str) -> bool {
    COMPUTE.contains(&name) || name.starts_with("hugepages-")
}

/// False for resources whose objects are only counted.
pub fn depends_on_spec(resource: &str) -> bool {
    matches!(resource, "pods" | "services" | VOLUME_CLAIMS | DEVICE_CLAIMS)
}

pub fn usage(resource: &str, object: &Value, now: Timestamp) -> Amounts {
    let mut used = Amounts::from([(format!("count/{resource}"), count(1))]);
    match resource {
        "pods" if has_ended(object, now) => return used,
        "pods" => of_pod(object, &mut used),
        "services" => of_service(object, &mut used),
        VOLUME_CLAIMS => of_volume_claim(object, &mut used),
        DEVICE_CLAIMS => of_device_claim(object, &mut used),
        _ => {}
    }
    if PLAIN_COUNTS.contains(&resource) {
        used.insert(resource.to_owned(), count(1));
    }
    used
}

fn count(number: i64) -> Quantity {
    Quantity::new(number, Format::DecimalSi)
}

fn add(total: &mut Amounts, name: String, amount: Quantity) {
    let sum = total.entry(name).or_insert(Quantity::ZERO);
    *sum = *sum + amount;
}

fn has_ended(pod: &Value, now: Timestamp) -> bool {
    matches!(text(pod, "status.phase"), "Succeeded" | "Failed")
        || last_counted_second(pod).is_some_and(|last| now.as_second() > last)
}

/// The Unix time until which a deleted pod uses resources: on a lost node it must not block its replacement for ever.
pub fn last_counted_second(pod: &Value) -> Option<i64> {
    let deleted = at(pod, "metadata.deletionTimestamp")?.as_str()?.parse::<Timestamp>().ok()?;
    Some(deleted.as_second().saturating_add(number(pod, "metadata.deletionGracePeriodSeconds")))
}

fn of_pod(pod: &Value, used: &mut Amounts) {
    let spec = held_spec(pod);
    let (mut requests, mut limits) = (pod_amounts(&spec, "requests"), pod_amounts(&spec, "limits"));
    for (name, overhead) in amounts(&spec, "overhead") {
        limits.entry(name.clone()).and_modify(|limit| *limit = *limit + overhead);
        add(&mut requests, name, overhead);
    }
    for (name, amount) in requests {
        used.insert(format!("requests.{name}"), amount);
        if is_native(&name) {
            used.insert(name, amount);
        }
    }
    used.extend(limits.into_iter().map(|(name, amount)| (format!("limits.{name}"), amount)));
}

/// The pod's spec with the larger of what each container wants and has, which differ during a resize.
fn held_spec(pod: &Value) -> Value {
    let mut spec = pod["spec"].clone();
    for (list, statuses) in [
        ("containers", "status.containerStatuses"),
        ("initContainers", "status.initContainerStatuses"),
    ] {
        for container in items_mut(&mut spec, list) {
            let status =
                items(pod, statuses).iter().find(|status| status["name"] == container["name"]);
            let Some(status) = status else { continue };
            for path in ["resources.requests", "resources.limits"] {
                for (name, held) in amounts(status, path) {
                    if amount(container, path, &name) < Some(held)
                        && let Some(wanted) = ensure(container, path)
                    {
                        wanted.insert(name, held.to_string().into());
                    }
                }
            }
        }
    }
    spec
}

fn of_service(service: &Value, used: &mut Amounts) {
    let kind = text(service, "spec.type");
    let allocates = service["spec"]["allocateLoadBalancerNodePorts"] != false;
    let ports = items(service, "spec.ports").iter().filter(|port| {
        kind == "NodePort" || kind == "LoadBalancer" && (allocates || number(port, "nodePort") != 0)
    });
    used.insert("services.nodeports".to_owned(), count(ports.count() as i64));
    used.insert("services.loadbalancers".to_owned(), count((kind == "LoadBalancer").into()));
}

fn of_volume_claim(claim: &Value, used: &mut Amounts) {
    let size = |path| amount(claim, path, "storage").unwrap_or(Quantity::ZERO);
    let size = size("status.allocatedResources").max(size("spec.resources.requests"));
    let size = Quantity::new(size.value(), size.format());
    used.insert("requests.storage".to_owned(), size);
    let class = entry(claim, "metadata.annotations", "volume.beta.kubernetes.io/storage-class");
    let class = class.unwrap_or_else(|| text(claim, "spec.storageClassName"));
    if !class.is_empty() {
        used.insert(format!("{class}{BY_STORAGE_CLASS}requests.storage"), size);
        used.insert(format!("{class}{BY_STORAGE_CLASS}{VOLUME_CLAIMS}"), count(1));
    }
}

/// Of alternatives, each class is charged with its largest.
fn of_device_claim(claim: &Value, used: &mut Amounts) {
    for request in items(claim, "spec.devices.requests") {
        let mut largest = BTreeMap::<&str, i64>::new();
        for option in items(request, "firstAvailable").iter().chain(at(request, "exactly")) {
            let wants_all = text(option, "allocationMode") == "All";
            let devices = if wants_all { ALL_DEVICES } else { number(option, "count") };
            let known = largest.entry(text(option, "deviceClassName")).or_default();
            *known = devices.max(*known);
        }
        for (class, devices) in largest {
            add(used, format!("{class}{BY_DEVICE_CLASS}"), count(devices));
        }
    }
}
