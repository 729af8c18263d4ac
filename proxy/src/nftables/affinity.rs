//! `ClientIP` affinity: a set of recent clients for each endpoint, and a chain for each frontend.
//!
//! The chains come before the plain draw, which still serves a client for whom a set has no room.

use std::net::SocketAddr;

use super::elements::{self, Pool};
use super::ruleset::Script;
use crate::model::{Change, Counted, Frontend, Route, digest};

/// Start of the names of these chains and sets.
pub const PREFIX: &str = "affinity-";
/// Clients that one endpoint remembers.
const MAX_CLIENTS: u32 = 65_535;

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
    pub fn write(&mut self, script: &mut Script, changes: &[Change]) {
        let old: Vec<_> = changes.iter().flat_map(|one| chains(one.frontend, &one.old)).collect();
        for chain in &old {
            let map = chain.pool.name("affinity");
            script.command("delete element", &format!("{map} {{ {} }}", chain.key()));
            script.command("flush chain", &chain.name());
            script.command("delete chain", &chain.name());
        }
        for chain in changes.iter().flat_map(|one| chains(one.frontend, &one.new)) {
            let address = chain.frontend.family().either("ipv4_addr", "ipv6_addr");
            for set in chain.sets().filter(|set| self.sets.add(set.clone())) {
                let kind = format!("type {address}; flags dynamic,timeout; size {MAX_CLIENTS};");
                script.command("add set", &format!("{set} {{ {kind} }}"));
            }
            let (map, name) = (chain.pool.name("affinity"), chain.name());
            script.chain(&name, &chain.rules());
            script.command("add element", &format!("{map} {{ {} : jump {name} }}", chain.key()));
        }
        for set in old.iter().flat_map(Chain::sets).filter(|set| self.sets.remove(set)) {
            script.command("delete set", &set);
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
        format!("{PREFIX}{}", digest(&self.pool.name(&self.key())))
    }

    fn key(&self) -> String {
        let Frontend { address, protocol } = self.frontend;
        let port = format!("{} . {}", protocol as u8, address.port());
        if self.frontend.is_node_port() { port } else { format!("{} . {port}", address.ip()) }
    }

    fn sets(&self) -> impl Iterator<Item = String> {
        let name = |to| format!("{PREFIX}{}", digest(&format!("{} {to}", self.port_name)));
        self.endpoints.iter().map(name)
    }

    fn rules(&self) -> Vec<String> {
        let (ip, protocol) = (self.frontend.family().keyword(), self.frontend.protocol as u8);
        let (mut known, mut new) = (vec![], vec![]);
        for (set, endpoint) in self.sets().zip(self.endpoints) {
            let remember = format!("update @{set} {{ {ip} saddr timeout {}s }}", self.seconds);
            let send = format!("meta l4proto {protocol} {remember} dnat to {endpoint}");
            known.push(format!("{ip} saddr @{set} {send}"));
            new.push(format!("numgen random mod {} 0 {send}", self.endpoints.len() - new.len()));
        }
        [known, new].concat()
    }
}
