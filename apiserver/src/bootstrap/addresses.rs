//! The ServiceCIDR of this server, and IPAddresses that Services have lost.

use apiserver_core::cache::DamagedObject;
use apiserver_core::clock::time_text;
use apiserver_core::kinds::service::{NETWORKING, ServiceRanges, held_addresses, ip_address};
use apiserver_core::registry::own_write::modify_at;
use apiserver_core::registry::{Endpoint, Registry};
use futures::future::try_join_all;
use objects::fields::items;
use serde_json::{Value, json};

use super::BootstrapError;
use super::write::{Existing, ensure, set_conditions};

const RANGES: &str = "servicecidrs";
const NAME: &str = "kubernetes";

fn stored(registry: &Registry) -> Result<Option<Value>, DamagedObject> {
    registry.cached(NETWORKING, RANGES, "", NAME)
}

fn ranges_of(object: &Value) -> Option<ServiceRanges> {
    let cidrs: Vec<&str> = items(object, "spec.cidrs").iter().filter_map(Value::as_str).collect();
    cidrs.join(",").parse().ok()
}

/// The ranges of the ServiceCIDR `kubernetes`, if the configured ones contradict them.
pub fn other_ranges(registry: &Registry) -> Option<ServiceRanges> {
    let own = registry.network.ranges;
    ranges_of(&stored(registry).ok()??).filter(|stored| *stored != own && !own.extends(*stored))
}

/// Creates the ServiceCIDR `kubernetes`, or adds a second family to it, and says that it is in use.
pub async fn ensure_range(registry: &Registry) -> Result<(), BootstrapError> {
    let own = registry.network.ranges;
    let cidrs: Value = own.iter().map(|range| range.to_string()).collect();
    let range = json!({"apiVersion": format!("{NETWORKING}/v1"), "kind": "ServiceCIDR",
        "metadata": {"name": NAME}, "spec": {"cidrs": cidrs}});
    ensure(registry, NETWORKING, RANGES, range, Existing::Keep).await?;
    let Some(kind) = registry.resource(NETWORKING, RANGES) else { return Ok(()) };
    let failed =
        |status| BootstrapError::Create { kind: RANGES.to_owned(), name: NAME.to_owned(), status };
    let stored = stored(registry).map_err(|damaged| failed(damaged.into()))?.unwrap_or_default();
    if ranges_of(&stored).is_some_and(|stored| own.extends(stored)) {
        let extend = |range: &mut Value| range["spec"]["cidrs"] = cidrs.clone();
        modify_at(registry, &kind, ("", NAME), Endpoint::Main, &extend).await.map_err(failed)?;
    }
    if !items(&stored, "status.conditions").is_empty() {
        return Ok(());
    }
    let conditions = json!([{"type": "Ready", "status": "True", "reason": "",
        "message": "Kubernetes default Service CIDR is ready",
        "lastTransitionTime": time_text(registry.sources.now())}]);
    set_conditions(registry, &kind, NAME, &conditions).await.map_err(failed)
}

/// Creates the IPAddresses of Services whose own were deleted, or never made by an older store.
pub async fn ensure_addresses(registry: &Registry) -> Result<(), BootstrapError> {
    let (Some(services), Some(addresses)) =
        (registry.resource("", "services"), registry.resource(NETWORKING, "ipaddresses"))
    else {
        return Ok(());
    };
    let objects = services.cache.snapshot(0).objects;
    let is_missing = |address: &str| addresses.cache.get(address.as_bytes()).is_none();
    let is_dual = registry.network.ranges.iter().count() > 1;
    let mut created = Vec::new();
    for entry in objects.values() {
        // Only those are parsed that may lack one. The index has no second address.
        let first = entry.field(&services.row, "spec.clusterIP").unwrap_or_default();
        let is_marked = |json: &[u8]| json.windows(9).any(|word| word == b"DualStack");
        let may_have_two = || is_dual && entry.value().is_ok_and(|json| is_marked(&json));
        if matches!(first, "" | "None") || !is_missing(first) && !may_have_two() {
            continue;
        }
        let service = entry.resident_object().unwrap_or_default();
        for address in held_addresses(&service) {
            if is_missing(&address.to_string()) {
                let object = ip_address(address, &service, &*registry.sources);
                created.push(ensure(registry, NETWORKING, "ipaddresses", object, Existing::Keep));
            }
        }
    }
    try_join_all(created).await.map(|_| ())
}
