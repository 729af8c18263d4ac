//! The addresses and node ports that Services hold, as an index of the caches.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use imbl::OrdMap;

use super::address::NETWORKING;
use super::allocate::{ADDRESS_PREFIX, PORT_PREFIX, held_ports};
use super::cluster_ips::held_addresses;
use crate::cache::{Entry, Index, Indexed, ResourceCache};
use crate::kinds::Pool;

const ADDRESSES: &str = "ipaddresses";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    Address(IpAddr),
    Port(u16),
}

/// Addresses and ports of other Services, as far as known before the transaction. A clone is cheap.
#[derive(Clone, Debug, Default)]
pub struct InUse {
    /// Counted, because a Service and its IPAddress hold the same, and come from different caches.
    holders: OrdMap<Claim, u32>,
    /// True if nothing will be stored. As upstream, a dry run then accepts what is taken, and node
    /// ports outside of their range.
    pub dry_run: bool,
}

impl InUse {
    pub fn for_dry_run() -> Self {
        Self { dry_run: true, ..Self::default() }
    }

    pub fn has_address(&self, address: IpAddr) -> bool {
        self.holders.contains_key(&Claim::Address(address))
    }

    pub fn has_port(&self, port: u16) -> bool {
        self.holders.contains_key(&Claim::Port(port))
    }

    /// Adds a claim that a transaction found taken.
    pub fn note(&mut self, key: &[u8]) {
        let Ok(key) = std::str::from_utf8(key) else { return };
        let address = || key.strip_prefix(ADDRESS_PREFIX)?.parse().ok().map(Claim::Address);
        let port = || key.strip_prefix(PORT_PREFIX)?.parse().ok().map(Claim::Port);
        self.add(address().or_else(port));
    }

    fn add(&mut self, claims: impl IntoIterator<Item = Claim>) {
        for claim in claims {
            *self.holders.entry(claim).or_default() += 1;
        }
    }
}

/// The claims of a Service or an IPAddress. Those of a lost Service still have their keys in the store.
fn claims(cache: &ResourceCache, entry: &Entry) -> BTreeSet<Claim> {
    let address = |text: &str| text.parse().map(Claim::Address).into_iter().collect();
    if cache.row.plural == ADDRESSES {
        return address(entry.name());
    }
    // Only Services with node ports need to be parsed; for the others the entry's fields are enough.
    match ["spec.type", "spec.clusterIP"].map(|name| entry.field(&cache.row, name)) {
        [Some("ClusterIP" | "ExternalName"), Some(first)] => address(first),
        _ => {
            let service = entry.resident_object().unwrap_or_default();
            let addresses = held_addresses(&service).into_iter().map(Claim::Address);
            addresses.chain(held_ports(&service).into_iter().map(Claim::Port)).collect()
        }
    }
}

impl Indexed for InUse {
    fn insert(&mut self, cache: &ResourceCache, _: &Bytes, entry: &Arc<Entry>) {
        self.add(claims(cache, entry));
    }

    fn remove(&mut self, cache: &ResourceCache, _: &Bytes, entry: &Entry) {
        for claim in claims(cache, entry) {
            if let Some(count @ 2..) = self.holders.remove(&claim) {
                self.holders.insert(claim, count - 1);
            }
        }
    }
}

/// The index, which the first write of a Service makes.
#[derive(Default)]
pub struct Holdings(OnceLock<Index<InUse>>);

impl Holdings {
    pub(super) fn in_use(&self, pool: &Pool<'_>) -> InUse {
        if pool.dry_run {
            return InUse::for_dry_run();
        }
        let index = self.0.get_or_init(|| {
            // The fields of a Service have only its first address.
            let is_dual = pool.network.ranges.iter().count() > 1;
            let addresses = (pool.cache_of)(NETWORKING, ADDRESSES).filter(|_| is_dual);
            Index::over(addresses.into_iter().chain([pool.cache.clone()]).collect())
        });
        let mut in_use = index.with(InUse::clone);
        pool.taken.iter().for_each(|claim| in_use.note(claim));
        in_use
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn stored(plural: &str, name: &str, spec: Value) -> (ResourceCache, Arc<Entry>) {
        let row = resources::resource::builtin().into_iter().find(|row| row.plural == plural);
        let row = row.unwrap();
        let object = json!({"apiVersion": row.api_version(), "kind": row.kind,
            "metadata": {"name": name}, "spec": spec});
        let entry = Entry::read(&row, &objects::object::encode(&object).into(), 1).unwrap();
        (ResourceCache::new(row), Arc::new(entry))
    }

    #[test]
    fn an_address_or_port_is_free_once_its_last_holder_has_gone() {
        let ports = json!([{"port": 80, "nodePort": 30001}]);
        let holders = [
            stored("services", "a", json!({"type": "ClusterIP", "clusterIP": "10.96.0.7"})),
            stored(ADDRESSES, "10.96.0.7", json!({})),
            stored(
                "services",
                "b",
                json!({"type": "NodePort", "clusterIP": "10.96.0.8", "ports": ports}),
            ),
            stored("services", "c", json!({"type": "ClusterIP", "clusterIP": "None"})),
        ];
        let seen = |in_use: &InUse| {
            let has = |last| in_use.has_address([10, 96, 0, last].into());
            (has(7), has(8), in_use.has_port(30001))
        };
        let (mut in_use, key) = (InUse::default(), Bytes::new());
        holders.iter().for_each(|(cache, entry)| in_use.insert(cache, &key, entry));
        let left = [(true, true, true), (false, true, true), (false, false, false)];
        for ((cache, entry), left) in holders.iter().zip(left) {
            in_use.remove(cache, &key, entry);
            assert_eq!(seen(&in_use), left);
        }
        assert!(in_use.holders.is_empty());
    }
}
