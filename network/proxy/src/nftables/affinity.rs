//! `ClientIP` affinity: a set of recent clients for each endpoint, and a chain for each frontend.
//!
//! The chains come before the plain draw, which still serves a client for whom a set has no room.

use std::net::SocketAddr;

use network::nftables::{Element, Field, Op, Rule, SetKind, Side, Table, Term, Value, Verdict};

use super::elements::{self, Pool};
use crate::model::{Change, Counted, Frontend, Route, digest};

/// Start of the names of these chains and sets.
const PREFIX: &str = "affinity-";
/// Clients that one endpoint remembers. Further ones have no affinity.
const MAX_CLIENTS: u32 = 65_535;
const CLIENT: [Field; 1] = [Field::Address(Side::From)];

#[derive(Default)]
pub struct Affinity {
    /// The frontends of a Service's port share their sets.
    sets: Counted<String>,
}

/// The chain of one frontend in one pool.
struct Chain<'a> {
    frontend: Frontend,
    pool: Pool,
    port_name: &'a str,
    endpoints: &'a [SocketAddr],
    seconds: u32,
}

impl Affinity {
    pub fn write(&mut self, table: &mut Table, changes: &[Change]) {
        let old: Vec<_> = changes.iter().flat_map(|one| chains(one.frontend, &one.old)).collect();
        for chain in &old {
            let entry = Element::of(elements::key(&chain.frontend));
            table.delete_elements(&chain.pool.name("affinity"), &[entry]);
            table.delete_chain(&chain.name());
        }
        for chain in changes.iter().flat_map(|one| chains(one.frontend, &one.new)) {
            for set in chain.sets().filter(|set| self.sets.add(set.clone())) {
                table.add_set(&set, &CLIENT, SetKind::Recent(MAX_CLIENTS));
            }
            table.add_chain(&chain.name(), &chain.rules());
            let value = Value::Verdict(Verdict::Jump(chain.name()));
            let entry = Element { key: elements::key(&chain.frontend), value };
            table.add_elements(&chain.pool.name("affinity"), &[entry]);
        }
        for set in old.iter().flat_map(Chain::sets).filter(|set| self.sets.remove(set)) {
            table.delete_set(&set);
        }
    }
}

fn chains(frontend: Frontend, route: &Option<Route>) -> Vec<Chain<'_>> {
    let Some(route) = route else { return vec![] };
    let Some(seconds) = route.port.affinity else { return vec![] };
    let port_name = &route.port.name;
    let chain = |(pool, endpoints)| Chain { frontend, pool, port_name, endpoints, seconds };
    elements::pools(&frontend, route).into_iter().map(chain).collect()
}

impl Chain<'_> {
    fn name(&self) -> String {
        format!("{PREFIX}{}", digest(&self.pool.name(&self.frontend.to_string())))
    }

    fn sets(&self) -> impl Iterator<Item = String> {
        let name = |to| format!("{PREFIX}{}", digest(&format!("{} {to}", self.port_name)));
        self.endpoints.iter().map(name)
    }

    fn rules(&self) -> Vec<Rule> {
        let (mut known, mut new) = (vec![], vec![]);
        for (set, endpoint) in self.sets().zip(self.endpoints) {
            let send = |condition| {
                let remember = Term::Remember { set: set.clone(), seconds: self.seconds };
                vec![
                    condition,
                    Term::Protocol(self.frontend.protocol),
                    remember,
                    Term::Dnat(*endpoint),
                ]
            };
            known.push(send(Term::Member(CLIENT.into(), Op::Is, set.clone())));
            new.push(send(Term::OneIn((self.endpoints.len() - new.len()) as u32)));
        }
        [known, new].concat()
    }
}
