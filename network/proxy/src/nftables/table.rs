//! The table of one family.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use base::order::CollectOrdered;
use network::nftables;

use super::affinity::Affinity;
use super::elements::{self, Element, Pool, Set};
use super::ruleset::{self, Ruleset};
use crate::dataplane::Backend;
use crate::model::{Change, Counted, Family, Frontend, Route, octets};
use crate::{Error, Settings};

/// Rules for numbers of endpoints that no Service has any more. Some stay for the next Service to pass
/// that number, because a new rule makes the kernel validate the table.
const SPARE_DRAWS: usize = 16;

/// The part of the kernel that chooses endpoints. Beside IPVS the table only filters and masquerades.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Balancer {
    Nftables,
    Ipvs,
}

pub struct Table {
    name: String,
    balancer: Balancer,
    kernel: nftables::Table,
    affinity: Affinity,
    hairpins: Counted<IpAddr>,
    /// Numbers of endpoints that frontends have, and those that have a rule.
    counts: Counted<(Pool, u32)>,
    draws: BTreeSet<(Pool, u32)>,
}

impl Table {
    /// The table of an earlier run serves until the first `apply` replaces it.
    pub fn open(family: Family, settings: &Settings, balancer: Balancer) -> Result<Self, Error> {
        let name = settings.table();
        let mut kernel =
            nftables::Table::open(family.into(), &name).map_err(Error::io("reach nftables"))?;
        kernel.reset();
        Ruleset { family, settings, balancer }.write(&mut kernel);
        let (affinity, hairpins, counts, draws) = Default::default();
        Ok(Self { name, balancer, kernel, affinity, hairpins, counts, draws })
    }

    fn stage_elements(&mut self, changes: &[Change]) {
        let (mut added, mut deleted) = (vec![], vec![]);
        for Change { frontend, old, new } in changes {
            let (old, new) = (self.elements(frontend, old), self.elements(frontend, new));
            deleted.extend(old.iter().filter(|one| new.binary_search(one).is_err()).cloned());
            added.extend(new.into_iter().filter(|one| old.binary_search(one).is_err()));
        }
        // Also endpoints that name no node may be on this one.
        let hairpin = |ip| (Set::Hairpins, nftables::Element::of(octets(ip).repeat(2)));
        let new = changes.iter().flat_map(|change| &change.new).flat_map(addresses);
        added.extend(new.filter(|ip| self.hairpins.add(*ip)).map(hairpin));
        let old = changes.iter().flat_map(|change| &change.old).flat_map(addresses);
        deleted.extend(old.filter(|ip| self.hairpins.remove(ip)).map(hairpin));
        by_set(deleted).for_each(|(set, all)| self.kernel.delete_elements(&set.name(), &all));
        by_set(added).for_each(|(set, all)| self.kernel.add_elements(&set.name(), &all));
    }

    fn elements(&self, frontend: &Frontend, route: &Option<Route>) -> Vec<Element> {
        let mut all = route.as_ref().map_or(vec![], |route| elements::of(frontend, route));
        if self.balancer == Balancer::Ipvs {
            all.retain(|(set, _)| !matches!(set, Set::Endpoints(_)));
        }
        all
    }

    fn stage_draws(&mut self, changes: &[Change]) {
        for Change { frontend, old, new } in changes {
            for (pool, endpoints) in new.iter().flat_map(|route| elements::pools(frontend, route)) {
                self.counts.add((pool, endpoints.len() as u32));
            }
            for (pool, endpoints) in old.iter().flat_map(|route| elements::pools(frontend, route)) {
                self.counts.remove(&(pool, endpoints.len() as u32));
            }
        }
        let needed: BTreeSet<_> = self.counts.iter().copied().collect_set();
        if self.draws.len() > needed.len() + SPARE_DRAWS {
            self.draws.clear();
            Pool::all().for_each(|pool| self.kernel.flush_chain(&pool.name("draw")));
        }
        for (pool, count) in needed.into_iter().filter(|draw| self.draws.insert(*draw)) {
            self.kernel.append(&pool.name("draw"), &ruleset::draw(pool, count));
        }
    }
}

fn by_set(elements: Vec<Element>) -> impl Iterator<Item = (Set, Vec<nftables::Element>)> {
    let mut sets = BTreeMap::<Set, Vec<_>>::new();
    elements.into_iter().for_each(|(set, element)| sets.entry(set).or_default().push(element));
    sets.into_iter()
}

fn addresses(route: &Route) -> impl Iterator<Item = IpAddr> {
    route.port.cluster.iter().chain(&route.port.local).map(|endpoint| endpoint.ip())
}

impl Backend for Table {
    fn apply(&mut self, changes: &[Change]) -> Result<(), Error> {
        if self.balancer == Balancer::Nftables {
            self.affinity.write(&mut self.kernel, changes);
            self.stage_draws(changes);
        }
        self.stage_elements(changes);
        self.kernel.commit_in_parts().map_err(Error::io(format!("update the table {}", self.name)))
    }

    fn maintain(&mut self) -> bool {
        self.kernel.is_intact()
    }
}
