//! Further ranges of clusterIPs, from ServiceCIDR objects.

use std::net::Ipv4Addr;

use api::resource::condition;
use api::resource::fields::{has, items, text};
use ipnet::Ipv4Net;
use serde_json::Value;

use super::allocate::InUse;
use super::{NETWORKING, ServiceNetwork};
use crate::kinds::Pool;

/// The first range that has the address which the Service names, or else a free one. If there is none,
/// the configured range, whose allocation then reports the error.
pub fn network_for(pool: &Pool<'_>, in_use: &InUse, service: &Value) -> ServiceNetwork {
    let named = text(service, "spec.clusterIP").parse::<Ipv4Addr>();
    let fits = |network: &ServiceNetwork| match named {
        Ok(address) => network.contains(address),
        Err(_) => network
            .cidr
            .hosts()
            .any(|address| network.contains(address) && !in_use.addresses.contains(&address)),
    };
    if fits(pool.network) {
        return pool.network.clone();
    }
    let objects = pool.registry.resource(NETWORKING, "servicecidrs").map(|kind| kind.cached_in(""));
    objects
        .into_iter()
        .flatten()
        .filter_map(|entry| open_range(&entry.object()?))
        .map(|cidr| ServiceNetwork { cidr, ..pool.network.clone() })
        .find(fits)
        .unwrap_or_else(|| pool.network.clone())
}

fn open_range(object: &Value) -> Option<Ipv4Net> {
    if has(object, "metadata.deletionTimestamp")
        || condition::find(object, "Ready")["status"] == "False"
    {
        return None;
    }
    items(object, "spec.cidrs").iter().find_map(|cidr| cidr.as_str()?.parse().ok())
}
