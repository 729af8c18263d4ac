//! The table of one family.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::affinity::{self, Affinity};
use super::batch::Batch;
use super::elements::{self, Element, Pool, Set};
use super::ruleset::{LAYOUT, Ruleset, Script};
use crate::dataplane::Backend;
use crate::model::{Change, Counted, Family, Frontend, Route, octets};
use crate::{Error, Settings, program};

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
    family: Family,
    name: String,
    balancer: Balancer,
    batch: Batch,
    affinity: Affinity,
    hairpins: Counted<IpAddr>,
    /// Numbers of endpoints that frontends have, and those that have a rule.
    counts: Counted<(Pool, u32)>,
    draws: BTreeSet<(Pool, u32)>,
}

impl Table {
    /// Writes the rules. The elements of an earlier run serve until the first `apply` replaces them.
    pub fn open(family: Family, settings: &Settings, balancer: Balancer) -> Result<Self, Error> {
        let name = settings.table();
        let mut batch = Batch::open(family, &name).map_err(Error::io("reach nftables"))?;
        let mut script = Script::new(family, &name);
        let is_ours = batch.has_chain(LAYOUT);
        if !is_ours {
            script.reset();
        }
        Ruleset { family, settings, balancer }.write(&mut script);
        if is_ours {
            for (verb, names) in [("delete chain", batch.chains()), ("delete set", batch.sets())] {
                let names = names.map_err(Error::io(format!("list the table {name}")))?;
                let stale = names.iter().filter(|name| name.starts_with(affinity::PREFIX));
                stale.for_each(|name| script.command(verb, name));
            }
            Set::all().for_each(|set| batch.flush(set));
            Pool::all().for_each(|pool| batch.flush_draws(pool));
        }
        program::run("nft", &["-f", "-"], &script.text)?;
        let (affinity, hairpins, counts, draws) = Default::default();
        Ok(Self { family, name, balancer, batch, affinity, hairpins, counts, draws })
    }

    fn stage_elements(&mut self, changes: &[Change]) {
        let (mut added, mut deleted) = (vec![], vec![]);
        for Change { frontend, old, new } in changes {
            let (old, new) = (self.elements(frontend, old), self.elements(frontend, new));
            deleted.extend(old.iter().filter(|one| new.binary_search(one).is_err()).cloned());
            added.extend(new.into_iter().filter(|one| old.binary_search(one).is_err()));
        }
        // Also endpoints that name no node may be on this one.
        let hairpin = |ip| Element { set: Set::Hairpins, key: octets(ip).repeat(2), value: vec![] };
        let new = changes.iter().flat_map(|change| &change.new).flat_map(addresses);
        added.extend(new.filter(|ip| self.hairpins.add(*ip)).map(hairpin));
        let old = changes.iter().flat_map(|change| &change.old).flat_map(addresses);
        deleted.extend(old.filter(|ip| self.hairpins.remove(ip)).map(hairpin));
        self.batch.delete(deleted);
        self.batch.add(added);
    }

    fn elements(&self, frontend: &Frontend, route: &Option<Route>) -> Vec<Element> {
        let mut all = route.as_ref().map_or(vec![], |route| elements::of(frontend, route));
        if self.balancer == Balancer::Ipvs {
            all.retain(|element| !matches!(element.set, Set::Endpoints(_)));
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
        let needed: BTreeSet<_> = self.counts.iter().copied().collect();
        if self.draws.len() > needed.len() + SPARE_DRAWS {
            self.draws.clear();
            Pool::all().for_each(|pool| self.batch.flush_draws(pool));
        }
        for (pool, count) in needed.into_iter().filter(|draw| self.draws.insert(*draw)) {
            self.batch.add_draw(pool, count);
        }
    }
}

fn addresses(route: &Route) -> impl Iterator<Item = IpAddr> {
    route.port.cluster.iter().chain(&route.port.local).map(|endpoint| endpoint.ip())
}

impl Backend for Table {
    fn apply(&mut self, changes: &[Change]) -> Result<(), Error> {
        if self.balancer == Balancer::Nftables {
            let mut script = Script::new(self.family, &self.name);
            self.affinity.write(&mut script, changes);
            if !script.text.is_empty() {
                program::run("nft", &["-f", "-"], &script.text)?;
            }
            self.stage_draws(changes);
        }
        self.stage_elements(changes);
        self.batch.commit().map_err(Error::io(format!("update the table {}", self.name)))
    }

    fn maintain(&mut self) -> bool {
        self.batch.has_chain(LAYOUT)
    }
}
