//! Hooks of Services.

use std::net::IpAddr;

use bytes::Bytes;
use ipnet::IpNet;
use objects::condition;
use objects::fields::{has, items, text};
use objects::object::encode;
use objects::validation::FieldError;
use resources::Status;
use resources::resource::settle_families;
use serde_json::Value;

use super::address::{NETWORKING, ip_address};
use super::allocate::{ADDRESS_PREFIX, plan};
use super::in_use::InUse;
use super::network::family;
use crate::kinds::{Allocation, Context, Hooks, Pool};

/// Keys that claimed addresses before IPAddresses did. They are released with the address.
const FORMER_PREFIX: &str = "/registry/allocations/serviceips/";

pub struct ServiceHooks;

impl Hooks for ServiceHooks {
    fn settle(
        &self,
        new: &mut Value,
        old: Option<&Value>,
        context: &Context<'_>,
    ) -> Vec<FieldError> {
        let served: Vec<_> =
            context.network.ranges.iter().map(|range| family(range.addr())).collect();
        settle_families(new, old, &served)
    }

    fn allocate(
        &self,
        pool: &Pool<'_>,
        old: Option<&Value>,
        mut new: Option<&mut Value>,
    ) -> Result<Allocation, Status> {
        let in_use = if new.is_some() { pool.holdings.in_use(pool) } else { InUse::default() };
        let keys =
            plan(pool.network, &open_ranges(pool), pool.sources, &in_use, old, new.as_deref_mut())?;
        let service = new.as_deref().unwrap_or(&Value::Null);
        let claims = keys.claims.into_iter().map(|key| {
            let value = match address_of(&key) {
                Some(address) => encode(&ip_address(address, service, pool.sources)).into(),
                None => holder(service),
            };
            (key, value)
        });
        let former = keys.releases.iter().filter_map(address_of);
        let former: Vec<Bytes> =
            former.map(|address| Bytes::from(format!("{FORMER_PREFIX}{address}"))).collect();
        Ok(Allocation {
            claims: claims.collect(),
            releases: keys.releases.into_iter().chain(former).collect(),
        })
    }
}

/// The address that a key is for; `None` for that of a node port.
fn address_of(key: &Bytes) -> Option<IpAddr> {
    std::str::from_utf8(key).ok()?.strip_prefix(ADDRESS_PREFIX)?.parse().ok()
}

/// Value of a node port's key, for people who look into the store.
fn holder(service: &Value) -> Bytes {
    let (namespace, name) = (text(service, "metadata.namespace"), text(service, "metadata.name"));
    Bytes::from(format!("{namespace}/{name}"))
}

/// The configured ranges, then those of the ServiceCIDRs that are not on their way out.
fn open_ranges(pool: &Pool<'_>) -> Vec<IpNet> {
    let mut ranges: Vec<IpNet> = pool.network.ranges.iter().collect();
    let cidrs = (pool.cache_of)(NETWORKING, "servicecidrs").map(|cache| cache.snapshot(0).objects);
    for object in
        cidrs.iter().flat_map(|cidrs| cidrs.values()).filter_map(|entry| entry.resident_object())
    {
        let is_ready = condition::find(&object, "Ready")["status"] != "False";
        if is_ready && !has(&object, "metadata.deletionTimestamp") {
            let cidrs = items(&object, "spec.cidrs").iter().filter_map(Value::as_str);
            ranges.extend(cidrs.flat_map(str::parse::<IpNet>));
        }
    }
    ranges
}
