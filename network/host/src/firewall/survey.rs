//! A read-only account of the host's firewalls.

use std::io::{self, ErrorKind};

use super::chain::Chain;
use super::{Traffic, firewalld, legacy, nft};
use crate::nftables::{Family, Kernel};
use crate::{Error, Names, interfaces};

/// Another program's firewall that drops what it has no rule for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Firewall {
    /// Such as `ufw`, `Docker`, `firewalld`, `iptables` or `nftables (table inet filter)`.
    pub name: String,
    /// True if it lets the cluster's pods through. False if no cluster was named.
    pub admits: bool,
    /// The shell command, for root, that adds what is missing. Empty if nothing is, or no cluster was named.
    pub command: String,
}

/// The active firewalls of the caller's network namespace, and their verdict on the pods of `cluster`.
///
/// A node adds its rules with its first pod. Needs CAP_NET_ADMIN: without it, the error is an
/// [`Error::Io`] of the kind `PermissionDenied`. Blocks.
pub fn survey(cluster: Option<&Names>) -> Result<Vec<Firewall>, Error> {
    let traffic = cluster.map(|names| {
        let bridge = nix::net::if_::if_nametoindex(names.bridge().as_str()).ok();
        let ipv6 = bridge.and_then(interfaces::ipv6_of).filter(|own| !own.is_unicast_link_local());
        let traffic = Traffic::of_pods(names, ipv6.is_some());
        (traffic.mark(names), traffic)
    });
    list(traffic.as_ref()).map_err(Error::io("read", "the host's firewalls"))
}

/// `None` on a kernel without nf_tables.
pub(super) fn open_kernel() -> io::Result<Option<Kernel>> {
    match Kernel::open() {
        Err(error) if error.kind() == ErrorKind::Unsupported => Ok(None),
        opened => opened.map(Some),
    }
}

/// The chains of each kind of table, with a name for the case that they cannot be read.
pub(super) fn chains(kernel: Option<&Kernel>) -> [(&'static str, io::Result<Vec<Chain>>); 3] {
    [
        ("nftables", kernel.map_or(Ok(vec![]), nft::chains)),
        ("iptables-legacy", legacy::chains(Family::Ip)),
        ("ip6tables-legacy", legacy::chains(Family::Ip6)),
    ]
}

fn list(traffic: Option<&(String, Traffic)>) -> io::Result<Vec<Firewall>> {
    let (kernel, mut found) = (open_kernel()?, Vec::<(String, Vec<String>)>::new());
    for (_, chains) in chains(kernel.as_ref()) {
        for chain in chains?.iter().filter(|chain| chain.blocks) {
            let commands = traffic.iter().flat_map(|(mark, traffic)| {
                let missing = chain.edit(mark, Some(traffic)).missing;
                missing.into_iter().map(|grant| chain.command(&grant, mark))
            });
            let name = chain.firewall();
            match found.iter_mut().find(|(other, _)| *other == name) {
                Some((_, all)) => all.extend(commands),
                None => found.push((name, commands.collect())),
            }
        }
    }
    if let Some(kernel) = &kernel
        && firewalld::table(kernel)?.is_some()
    {
        let command = match traffic {
            Some((_, it)) if !firewalld::trusts(kernel, it)? => vec![firewalld::command(it)],
            Some(_) | None => vec![],
        };
        found.push((firewalld::NAME.to_owned(), command));
    }
    let firewall = |(name, commands): (String, Vec<String>)| Firewall {
        name,
        admits: traffic.is_some() && commands.is_empty(),
        command: commands.join(" && "),
    };
    Ok(found.into_iter().map(firewall).collect())
}
