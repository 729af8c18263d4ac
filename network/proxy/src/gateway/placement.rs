//! The sockets at which listeners are served.
//!
//! Each Gateway has sockets of its own, behind its Service. A port of the node is shared: a listener gets it unless
//! an older Gateway has another protocol there, or any of the same hosts.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;

use super::conditions::{Flaw, flaw};
use super::front::{Assembly, own_door};
use super::hosts::covering;
use super::ports::{Family, Listener, Port};
use crate::edge::Config;
use crate::edge::visit::Door;

/// Ports of all Gateways' Services. With the node's, their sockets fit into the message to a successor.
const MAX_PORTS: usize = 200;
const MAX_PORTS_OF_NAMESPACE: usize = 100;

/// The ports that the Gateways and ListenerSets of each namespace have.
#[derive(Default)]
pub struct PortBudget(HashMap<Box<str>, usize>);

impl PortBudget {
    pub fn take(&mut self, namespace: &str) -> Result<(), Flaw> {
        let all: usize = self.0.values().sum();
        let own = self.0.entry(namespace.into()).or_default();
        if all == MAX_PORTS || *own == MAX_PORTS_OF_NAMESPACE {
            let message = format!(
                "the Gateways of a namespace may have {MAX_PORTS_OF_NAMESPACE} ports, and all together {MAX_PORTS}; merge some"
            );
            return Err(flaw("PortUnavailable", message));
        }
        *own += 1;
        Ok(())
    }
}

#[derive(Default)]
pub struct Placement {
    /// The ports of its Service.
    pub ports: BTreeSet<u16>,

    /// Each port that has listeners on the node, with its number there.
    pub on_node: BTreeMap<u16, u16>,
    /// Ports that the node has given to others, for some listener.
    pub lost: BTreeSet<u16>,
}

impl Placement {
    /// True if no request for the Gateway that comes to the node's ports goes to another.
    pub fn is_on_node(&self) -> bool {
        self.lost.is_empty() && !self.on_node.is_empty()
    }
}

/// The hosts that older Gateways have on a port of the node.
#[derive(Default)]
struct Taken {
    keys: HashSet<Box<str>>,
    /// The keys that cover one of those.
    wider: HashSet<Box<str>>,
}

impl Taken {
    fn overlaps(&self, key: &str) -> bool {
        self.wider.contains(key) || covering(key).any(|wider| self.keys.contains(wider))
    }

    fn add(&mut self, key: &str) {
        self.keys.insert(key.into());
        self.wider.extend(covering(key).map(Box::from));
    }
}

#[derive(Default)]
pub struct Placer {
    pub ports: HashMap<Door, Port>,
    taken: HashMap<Door, Taken>,
}

impl Placer {
    /// To be called from the oldest Gateway to the youngest.
    pub fn place(
        &mut self,
        config: &Config,
        is_of_server: impl Fn(&IpAddr) -> bool,
        assembly: Assembly<'_>,
    ) -> Placement {
        if assembly.refusal.is_some() {
            return Placement::default();
        }
        let mut placement = Placement { ports: assembly.ports(), ..Placement::default() };
        // One that asks for other addresses may mean to stay off the node's.
        let wants_node = assembly.wishes.is_empty() || assembly.wishes.iter().any(is_of_server);
        let mut won = Vec::new();
        for draft in
            assembly.owners.into_iter().flat_map(|it| it.listeners).filter(|it| it.has_place())
        {
            let (Some(family), host, number) = (draft.family, draft.host(), draft.served.port)
            else {
                continue;
            };
            let listener = Arc::new(draft.served);
            self.add(own_door(assembly.gateway, number), family, host, &listener);
            let Some(port) = config.node_port(number).filter(|_| wants_node) else { continue };
            let door = Door::Node(port.usual);
            if self.is_free(config, &door, family, host) {
                self.add(door.clone(), family, host, &listener);
                placement.on_node.insert(number, port.bound);
                won.push((door, host));
            } else {
                placement.lost.insert(number);
            }
        }
        won.into_iter().for_each(|(door, host)| self.taken.entry(door).or_default().add(host));
        placement
    }

    fn is_free(&self, config: &Config, door: &Door, family: Family, host: &str) -> bool {
        let port = self.ports.get(door);
        let of_ingresses = Family::usual_at(door).filter(|_| config.has_ingresses);
        port.map(|it| it.family).or(of_ingresses).is_none_or(|it| it == family)
            // Its own listeners for 80 and for 8080 may meet at one socket.
            && port.is_none_or(|it| !it.listeners.contains_key(host))
            && self.taken.get(door).is_none_or(|taken| !taken.overlaps(host))
    }

    fn add(&mut self, door: Door, family: Family, host: &str, listener: &Arc<Listener>) {
        let port = self.ports.entry(door).or_insert_with(|| Port::new(family));
        port.listeners.insert(host.into(), listener.clone());
    }
}
