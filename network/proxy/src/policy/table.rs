//! The rules in nftables, one table for each family.
//!
//! ```text
//! postrouting ─► answers and the node's own packets pass
//!                egress:  return if a policy allows it, drop if the source is isolated
//!                ingress: the same for the destination
//! input ───────► the same for packets to the built-in DNS
//! proxy ───────► the proxy's marked connections get its own source address
//! ```
//!
//! Postrouting sees routed and IPVS packets alike, after DNAT and before masquerading. Every
//! packet from a connection's client is judged, so a new policy also ends existing connections.

use std::io;

use network::nftables::Op::Is;
use network::nftables::Term::{Address, Then};
use network::nftables::{self, ChainType, Flow, Hook, Kernel, Rule, Side, Table, Term, Verdict};
use network::{Names, Protocol};

use super::dns::{self, Dns};
use super::proxies::MARK;
use super::rules::{Addresses, Chain, Peer, Port};
use crate::model::Family;
use crate::{Error, foreign_bridges};

/// After IPVS, which translates at this hook.
const INPUT_PRIORITY: i32 = 110;
/// Before all masquerading.
const SNAT_PRIORITY: i32 = 80;

/// The rules of one family.
#[derive(PartialEq)]
pub struct Content {
    /// By their names, without those of hooks.
    chains: Vec<(&'static str, Vec<Rule>)>,
    /// The conditions for packets to the node that policies decide on.
    input: Vec<Rule>,
    /// The translation of the proxy's marked connections.
    proxy: Vec<Rule>,
}

/// The rules that are in force, and the table of each family.
pub struct Written {
    content: [Content; 2],
    tables: Vec<Table>,
}

pub fn exists(names: &Names) -> bool {
    let found = Kernel::open()
        .and_then(|kernel| kernel.has_table(Family::V4.into(), &names.policy_table()));
    found.unwrap_or(false)
}

/// Idempotent.
pub fn remove(names: &Names) -> Result<(), Error> {
    let delete = |family: Family| nftables::delete_table(family.into(), &names.policy_table());
    Family::ALL.into_iter().try_for_each(delete).map_err(Error::io("remove the policy table"))
}

pub fn content(chains: &[Chain], dns: &Dns) -> [Content; 2] {
    let to_dns = dns::PORTS.map(|(_, protocol)| Port::Named(protocol, dns.0.clone()));
    Family::ALL.map(|family| Content {
        chains: chains.iter().map(|chain| (chain.direction.name(), rules(chain, family))).collect(),
        input: to_dns.iter().filter_map(|one| port(one, family)).collect(),
        proxy: chains.iter().filter_map(|chain| translation(chain, family)).collect(),
    })
}

fn translation(chain: &Chain, family: Family) -> Option<Rule> {
    let source = chain.proxy_sources.iter().find(|one| Family::of(**one) == family)?;
    // The protocol leaves out a tunnel's outer packets, which inherit the mark.
    let mut rule = vec![Term::MarkIs(MARK), Term::Protocol(Protocol::Tcp), Term::Local(Side::From)];
    // Other clusters on the host use the same mark.
    let servers: Addresses = chain.remote.iter().flat_map(|rule| &rule.subjects).copied().collect();
    rule.extend([any_of(&servers, Side::To, family)?, Term::Snat(*source)]);
    Some(rule)
}

/// Writes nothing if `former` has this content and is still in the kernel.
pub fn write(
    names: &Names,
    content: [Content; 2],
    former: Option<Written>,
) -> Result<Written, Error> {
    let mut tables = match former {
        Some(mut former) => {
            if former.content == content && former.tables.iter_mut().all(Table::is_intact) {
                return Ok(former);
            }
            former.tables
        }
        None => {
            let open = Family::ALL.map(|family| Table::open(family.into(), &names.policy_table()));
            open.into_iter().collect::<io::Result<_>>().map_err(Error::io("reach nftables"))?
        }
    };
    for ((table, Content { chains, input, proxy }), family) in
        tables.iter_mut().zip(&content).zip(Family::ALL)
    {
        table.reset();
        let mut rules = exemptions(family);
        let mut to_node = [Term::Reply, Term::Local(Side::From)].map(passes).to_vec();
        for (name, chain) in chains {
            table.add_chain(name, chain);
            let jump = vec![Then(Verdict::Jump((*name).to_owned()))];
            to_node.extend(input.iter().map(|conditions| [&conditions[..], &jump[..]].concat()));
            rules.push(jump);
        }
        table.add_base_chain("postrouting", (ChainType::Filter, Hook::Postrouting, 0), &rules);
        if !input.is_empty() {
            table.add_base_chain(
                "input",
                (ChainType::Filter, Hook::Input, INPUT_PRIORITY),
                &to_node,
            );
        }
        if !proxy.is_empty() {
            table.add_base_chain(
                "proxy",
                (ChainType::Nat, Hook::Postrouting, SNAT_PRIORITY),
                proxy,
            );
        }
        table.commit().map_err(Error::io("write the policy table"))?;
    }
    foreign_bridges::filter(names)?;
    Ok(Written { content, tables })
}

/// The rules for packets that no policy decides on.
fn exemptions(family: Family) -> Vec<Rule> {
    let exempt =
        [Term::Reply, Term::Flow(Flow::Related), Term::Local(Side::From), Term::Loopback(Is)];
    let mut rules = exempt.map(passes).to_vec();
    if family == Family::V6 {
        rules.push(vec![Term::NeighbourDiscovery, Then(Verdict::Accept)]);
    }
    rules
}

fn passes(condition: Term) -> Rule {
    vec![condition, Then(Verdict::Accept)]
}

fn rules(chain: &Chain, family: Family) -> Vec<Rule> {
    let [side, other] = chain.direction.either([Side::From, Side::To], [Side::To, Side::From]);
    let mut rules = vec![];
    for rule in &chain.allowed {
        let Some(subjects) = any_of(&rule.subjects, side, family) else { continue };
        let peers: Vec<_> = rule.peers.iter().filter_map(|one| peer(one, other, family)).collect();
        for port in rule.ports.iter().filter_map(|one| port(one, family)) {
            let (subjects, allow) = (std::slice::from_ref(&subjects), [Then(Verdict::Return)]);
            rules.extend(peers.iter().map(|peer| [subjects, peer, &port, &allow].concat()));
        }
    }
    rules.extend(any_of(&chain.isolated, side, family).map(|pods| vec![pods, Then(Verdict::Drop)]));
    rules
        .extend(any_of(&chain.known, side, family).map(|known| vec![known, Then(Verdict::Return)]));
    let ranges = family.ranges(&chain.ranges);
    rules.extend(ranges.map(|range| vec![Address(side, Is, range), Then(Verdict::Drop)]));
    rules
}

/// `None` if nothing of this family matches.
fn peer(peer: &Peer, side: Side, family: Family) -> Option<Vec<Term>> {
    Some(match peer {
        Peer::Any => vec![],
        Peer::Pods(pods) => vec![any_of(pods, side, family)?],
        Peer::Block { range, except } => {
            let within = Address(side, Is, family.ranges(&[*range]).next()?);
            let except = filled(family.ranges(except)).map(|all| Term::Outside(side, all));
            [within].into_iter().chain(except).collect()
        }
    })
}

fn port(port: &Port, family: Family) -> Option<Vec<Term>> {
    Some(match port {
        Port::Any => vec![],
        Port::Numbers(protocol, all) => vec![Term::Protocol(*protocol), Term::Ports(all.clone())],
        Port::Named(protocol, servers) => {
            let servers = servers.iter().copied().filter(|one| Family::of(one.ip()) == family);
            vec![Term::Protocol(*protocol), Term::AnyServer(filled(servers)?)]
        }
    })
}

fn any_of(all: &Addresses, side: Side, family: Family) -> Option<Term> {
    let own = all.iter().copied().filter(|one| Family::of(*one) == family);
    Some(Term::AnyAddress(side, filled(own)?))
}

/// `None` if it is empty, which nft cannot express.
fn filled<T>(members: impl Iterator<Item = T>) -> Option<Vec<T>> {
    Some(Vec::from_iter(members)).filter(|all| !all.is_empty())
}

/// The rules as `nft` lists them, from a network namespace that the calling thread keeps.
#[cfg(test)]
pub fn listed(chain: Chain) -> Vec<String> {
    ::tests::unshare(nix::sched::CloneFlags::CLONE_NEWNET);
    ::tests::require_tool("nft");
    let (names, name) = (Names::of("abcd"), chain.direction.name());
    write(&names, content(&[chain], &Dns::default()), None).unwrap();
    let text =
        crate::program::run("nft", &["list", "chain", "ip", &names.policy_table(), name], "")
            .unwrap();
    text.lines().filter_map(|line| line.strip_prefix("\t\t")).map(str::to_owned).collect()
}
