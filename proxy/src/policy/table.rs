//! The rules in nftables, one table for each family.
//!
//! ```text
//! postrouting ─► answers and the node's own packets pass
//!                egress:  return if a policy allows it, drop if the source is isolated
//!                ingress: the same for the destination
//! ```
//!
//! Postrouting sees bridged, routed and IPVS packets alike, after DNAT and before masquerading. Every
//! packet from a connection's client is judged, so a new policy also ends existing connections.

use std::net::IpAddr;

use network::Names;

use super::rules::{Addresses, Chain, Peer, Port};
use crate::model::Family;
use crate::nftables::{self, Script};
use crate::settings::BRIDGE_NETFILTER;
use crate::{Error, program};

fn table(names: &Names) -> String {
    format!("{}-policy", names.nft_table())
}

/// Idempotent.
pub fn remove(names: &Names) -> Result<(), Error> {
    let delete = |family| nftables::delete_table(family, &table(names));
    Family::ALL.into_iter().try_for_each(delete).map_err(Error::io("remove the policy table"))
}

/// Returns the script that is in force.
pub fn write(names: &Names, script: String, former: Option<String>) -> Result<String, Error> {
    if former.as_ref() != Some(&script) || !nftables::has_table(Family::V4, &table(names)) {
        program::run("nft", &["-f", "-"], &script)?;
        // Packets between pods of one bridge meet the table only this way.
        program::require_module("br_netfilter", BRIDGE_NETFILTER)?;
        program::set_sysctl(BRIDGE_NETFILTER, 1)?;
        program::set_sysctl("bridge/bridge-nf-call-ip6tables", 1)?;
    }
    Ok(script)
}

pub fn script(names: &Names, chains: &[Chain]) -> String {
    let of_family = |family| {
        let mut script = Script::new(family, &table(names));
        script.reset();
        script.command("add chain", "postrouting { type filter hook postrouting priority 0; }");
        let passes = ["ct direction reply", "ct state related", "fib saddr type local", "oif lo"];
        let mut hook = passes.map(|condition| format!("{condition} accept")).to_vec();
        if family == Family::V6 {
            hook.push(
                "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } ip6 hoplimit 255 accept"
                    .into(),
            );
            // Link-local addresses would lead around every policy.
            let bridge = names.bridge();
            hook.extend(
                ["saddr", "daddr"]
                    .map(|field| format!("oifname \"{bridge}\" ip6 {field} fe00::/7 drop")),
            );
        }
        for chain in chains {
            script.chain(chain.direction.name(), &rules(chain, family));
            hook.push(format!("jump {}", chain.direction.name()));
        }
        script.chain("postrouting", &hook);
        script.text
    };
    Family::ALL.map(of_family).concat()
}

/// Empty if no pod of this node is isolated.
pub fn rules(chain: &Chain, family: Family) -> Vec<String> {
    let fields = chain.direction.either(["saddr", "daddr"], ["daddr", "saddr"]);
    let [field, other] = fields.map(|field| format!("{} {field}", family.keyword()));
    let mut rules = vec![];
    for rule in &chain.allowed {
        let Some(subjects) = address_set(&rule.subjects, family) else { continue };
        let peers: Vec<_> = rule.peers.iter().filter_map(|one| peer(one, &other, family)).collect();
        for port in rule.ports.iter().filter_map(|one| port(one, family)) {
            rules.extend(peers.iter().map(|peer| format!("{field} {subjects}{peer}{port} return")));
        }
    }
    rules.extend(address_set(&chain.isolated, family).map(|pods| format!("{field} {pods} drop")));
    if let Some((ranges, known)) = &chain.unknown {
        rules.extend(address_set(known, family).map(|known| format!("{field} {known} return")));
        rules.extend(family.ranges(ranges).map(|range| format!("{field} {range} drop")));
    }
    rules
}

/// `None` if nothing of this family matches.
fn peer(peer: &Peer, field: &str, family: Family) -> Option<String> {
    Some(match peer {
        Peer::Any => String::new(),
        Peer::Pods(pods) => format!(" {field} {}", address_set(pods, family)?),
        Peer::Block { range, except } => {
            let except = set(family.ranges(except).map(|range| range.to_string()).collect());
            let except = except.map(|ranges| format!(" {field} != {ranges}")).unwrap_or_default();
            format!(" {field} {}{except}", family.ranges(&[*range]).next()?)
        }
    })
}

fn port(port: &Port, family: Family) -> Option<String> {
    let (protocol, condition) = match port {
        Port::Any => return Some(String::new()),
        Port::Numbers(protocol, all) if all.start() == all.end() => {
            (protocol, format!("th dport {}", all.end()))
        }
        Port::Numbers(protocol, all) => {
            (protocol, format!("th dport {}-{}", all.start(), all.end()))
        }
        Port::Named(protocol, servers) => {
            let servers = servers.iter().filter(|one| Family::of(one.ip()) == family);
            let servers =
                set(servers.map(|one| format!("{} . {}", one.ip(), one.port())).collect())?;
            (protocol, format!("{} daddr . th dport {servers}", family.keyword()))
        }
    };
    Some(format!(" meta l4proto {} {condition}", *protocol as u8))
}

fn address_set(all: &Addresses, family: Family) -> Option<String> {
    set(all.iter().filter(|one| Family::of(**one) == family).map(IpAddr::to_string).collect())
}

/// `None` if it is empty, which nft cannot express.
fn set(members: Vec<String>) -> Option<String> {
    (!members.is_empty()).then(|| format!("{{ {} }}", members.join(", ")))
}
