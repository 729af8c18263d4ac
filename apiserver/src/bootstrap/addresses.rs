//! The ServiceCIDR of this server, and IPAddresses that Services have lost.

use std::net::Ipv4Addr;

use api::resource::fields::{items, text};
use futures::future::try_join_all;
use ipnet::Ipv4Net;
use serde_json::{Value, json};

use super::BootstrapError;
use super::write::{Existing, ensure, set_conditions};
use crate::clock::time_text;
use crate::kinds::service::{NETWORKING, ip_address};
use crate::registry::Registry;

const RANGES: &str = "servicecidrs";
const NAME: &str = "kubernetes";

/// Creates the ServiceCIDR `kubernetes` and says that it is in use.
pub async fn ensure_range(registry: &Registry, cidr: Ipv4Net) -> Result<(), BootstrapError> {
    let range = json!({"apiVersion": format!("{NETWORKING}/v1"), "kind": "ServiceCIDR",
        "metadata": {"name": NAME}, "spec": {"cidrs": [cidr.to_string()]}});
    ensure(registry, NETWORKING, RANGES, range, Existing::Keep).await?;
    let Some(kind) = registry.resource(NETWORKING, RANGES) else { return Ok(()) };
    let cached = kind.cache.get(&kind.suffix("", NAME));
    let stored: Value =
        cached.and_then(|entry| serde_json::from_slice(&entry.value).ok()).unwrap_or_default();
    if !items(&stored, "status.conditions").is_empty() {
        return Ok(());
    }
    let conditions = json!([{"type": "Ready", "status": "True", "reason": "",
        "message": "Kubernetes default Service CIDR is ready",
        "lastTransitionTime": time_text(registry.sources.now())}]);
    set_conditions(registry, &kind, NAME, &conditions).await.map_err(|status| {
        BootstrapError::Create { kind: RANGES.to_owned(), name: NAME.to_owned(), status }
    })
}

/// Creates the IPAddresses of Services whose own were deleted, or never made by an older store.
pub async fn ensure_addresses(registry: &Registry) -> Result<(), BootstrapError> {
    let (Some(services), Some(addresses)) =
        (registry.resource("", "services"), registry.resource(NETWORKING, "ipaddresses"))
    else {
        return Ok(());
    };
    let objects = services.cache.snapshot(0).objects;
    let missing = objects.values().filter_map(|entry| {
        let address = entry.field(&services.row, "spec.clusterIP")?;
        address.parse::<Ipv4Addr>().ok()?;
        if addresses.cache.get(&addresses.suffix("", address)).is_some() {
            return None;
        }
        let service: Value = serde_json::from_slice(&entry.value).ok()?;
        (text(&service, "spec.type") != "ExternalName")
            .then(|| ip_address(address, &service, &*registry.sources))
    });
    let created =
        missing.map(|address| ensure(registry, NETWORKING, "ipaddresses", address, Existing::Keep));
    try_join_all(created).await.map(|_| ())
}
