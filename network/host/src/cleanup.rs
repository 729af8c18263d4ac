//! Removal of everything that a cluster left in the kernel's network.

use std::collections::BTreeSet;

use base::order::{CollectOrdered, Order};
use base::task::BoxFuture;

use crate::link::Netlink;
use crate::nftables::{self, Family};
use crate::{Error, Names, firewall, forwarding, nat, netns, node_netns, reach, transparent};

/// Interfaces and namespaces of a cluster that exist.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leftovers {
    pub links: Vec<String>,
    pub namespaces: Vec<String>,
}

impl Leftovers {
    pub fn is_empty(&self) -> bool {
        self.links.is_empty() && self.namespaces.is_empty()
    }
}

/// Tags of all clusters with an interface or a namespace here. Reads names alone, without netlink, because
/// every start of a node asks.
pub fn clusters() -> BTreeSet<String> {
    let devices = base::system_file::read("/proc/self/net/dev").unwrap_or_default();
    let links = devices.lines().filter_map(|line| Some(line.split_once(':')?.0.trim().to_owned()));
    let owners = links.chain(netns::list("cora-")).filter_map(|name| Names::owner_of(&name));
    owners.map(|names| names.tag().to_owned()).collect_set()
}

/// Lists a cluster's interfaces and namespaces.
pub async fn leftovers(names: &Names) -> Result<Leftovers, Error> {
    let all = Netlink::open()?.links()?.into_iter().map(|link| link.name);
    let (veth_prefix, bridge) = (names.veth_prefix(), names.bridge());
    let mut links: Vec<_> =
        all.filter(|name| name.starts_with(&veth_prefix) || *name == bridge).collect();
    links.order_by_key(|name| *name == bridge);
    Ok(Leftovers { links, namespaces: netns::list(&names.netns_prefix()) })
}

/// Removes a cluster's interfaces, namespaces and rules. Goes on past a failure and returns the
/// first. Idempotent.
pub fn cleanup(names: &Names) -> BoxFuture<'_, Result<(), Error>> {
    Box::pin(remove_network(names))
}

async fn remove_network(names: &Names) -> Result<(), Error> {
    let found = leftovers(names).await?;
    let netlink = Netlink::open()?;
    let mut first_failure = Ok(());
    let mut note = |result: Result<(), Error>| {
        if first_failure.is_ok() {
            first_failure = result;
        }
    };
    note(crate::overlay::remove_tunnels(&names.bridge(), None));
    note(crate::overlay::remove_routes(&names.bridge()));
    for link in &found.links {
        note(netlink.delete(link));
    }
    for namespace in &found.namespaces {
        note(netns::delete(namespace));
    }
    note(nat::remove_table(names));
    note(firewall::withdraw(names));
    note(remove_policies(names));
    note(forwarding::release(names));
    note(reach::release(names));
    note(remove_return_path(&netlink));
    first_failure
}

/// The clusters of a host share the rules for their relays, so the last one removes them.
fn remove_return_path(netlink: &Netlink) -> Result<(), Error> {
    if netlink.links()?.iter().any(|link| Names::owner_of(&link.name).is_some()) {
        return Ok(());
    }
    node_netns::open(transparent::remove).map_err(Error::io("remove", "the rules of relays"))
}

/// Only after the pods' interfaces, or pods would be without their policies while they end.
fn remove_policies(names: &Names) -> Result<(), Error> {
    let table = names.policy_table();
    let delete = move || {
        [Family::Ip, Family::Ip6]
            .into_iter()
            .try_for_each(|one| nftables::delete_table(one, &table))
    };
    node_netns::open(delete).map_err(Error::io("remove", names.policy_table()))
}

/// Removes one interface by its name. Idempotent.
pub async fn delete_link(name: &str) -> Result<(), Error> {
    Netlink::open()?.delete(name)
}
