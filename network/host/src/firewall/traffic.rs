//! The traffic that a cluster needs admitted.

use std::net::IpAddr;

use ipnet::IpNet;

use super::grant::Grant;
use crate::nftables::{Family, Flow, Hook, Side};
use crate::{Names, Protocol};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Traffic {
    /// All that this node's pods send, the replies, and connections that were translated to a pod.
    Pods { interfaces: [String; 2], has_ipv6: bool },
    /// Traffic between the pods of several hosts.
    Hosts { ranges: Vec<IpNet>, peers: Option<Peers> },
    /// As `Hosts`, and all that pods send: for pods whose interfaces another program names.
    Network { ranges: Vec<IpNet>, peers: Option<Peers> },
}

/// The hosts with which this one has a tunnel or BGP sessions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peers {
    pub addresses: Vec<IpAddr>,
    pub protocol: Protocol,
    pub port: u16,
}

impl Traffic {
    pub fn of_pods(names: &Names, has_ipv6: bool) -> Self {
        Self::Pods { interfaces: names.pod_interfaces(), has_ipv6 }
    }

    /// The start of the names of its rules and records. Each kind has an owner of its own in the process.
    pub(super) fn mark(&self, names: &Names) -> String {
        let kind = match self {
            Self::Pods { .. } => "pods",
            Self::Hosts { .. } | Self::Network { .. } => "hosts",
        };
        format!("{}{kind}", mark_of_all(names))
    }

    /// The rules for a chain, in their order.
    pub(super) fn grants(&self, family: Family, hook: Hook) -> Vec<Grant> {
        let mut all = match self {
            Self::Pods { has_ipv6: false, .. } if family == Family::Ip6 => vec![],
            Self::Pods { interfaces, .. } => {
                interfaces.iter().flat_map(|name| of_interface(name, hook)).collect()
            }
            Self::Hosts { ranges, .. } | Self::Network { ranges, .. } => {
                ranges.iter().flat_map(|range| self.of_range(*range, hook)).collect()
            }
        };
        if let Self::Hosts { peers: Some(peers), .. } | Self::Network { peers: Some(peers), .. } =
            self
        {
            all.extend(peers.grants(hook));
        }
        all.retain(|grant| grant.fits(family));
        all
    }

    fn of_range(&self, range: IpNet, hook: Hook) -> Vec<Grant> {
        let from = Grant { source: Some(range), ..Grant::default() };
        let to = Grant { destination: Some(range), ..Grant::default() };
        let within = Grant { destination: Some(range), ..from.clone() };
        match (hook, self) {
            (Hook::Forward, Self::Network { .. }) => {
                vec![from, to.of(Flow::Known), to.of(Flow::Translated)]
            }
            // A node port may lead to a pod of another host.
            (Hook::Forward, Self::Hosts { .. } | Self::Pods { .. }) => {
                vec![within, from.of(Flow::Known), to.of(Flow::Known), to.of(Flow::Translated)]
            }
            _ => vec![within],
        }
    }
}

/// The start of the comments of all rules of a cluster.
pub(super) fn mark_of_all(names: &Names) -> String {
    format!("{}-", names.nft_table())
}

fn of_interface(name: &str, hook: Hook) -> Vec<Grant> {
    let on = |side| Grant { interface: Some((side, name.to_owned())), ..Grant::default() };
    let (from, to) = (on(Side::From), on(Side::To));
    match hook {
        Hook::Input => vec![from],
        Hook::Forward => vec![from, to.of(Flow::Known), to.of(Flow::Translated)],
        Hook::Output => vec![to],
        Hook::Prerouting | Hook::Postrouting => vec![],
    }
}

impl Peers {
    fn grants(&self, hook: Hook) -> impl Iterator<Item = Grant> {
        self.addresses.iter().filter_map(move |address| {
            let port = Grant { port: Some((self.protocol, self.port)), ..Grant::default() };
            match hook {
                Hook::Input => Some(Grant { source: Some((*address).into()), ..port }),
                Hook::Output => Some(Grant { destination: Some((*address).into()), ..port }),
                Hook::Prerouting | Hook::Forward | Hook::Postrouting => None,
            }
        })
    }
}
