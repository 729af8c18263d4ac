//! The tables that keep other machines from the pods, the bridge and the cluster IPs of a cluster with one address.
//!
//! A neighbour needs only a route to send to these addresses, and a Service's external address needs not even that.
//! A closed cluster judges the destination before and after translation, so no rule names a port. Any other translates
//! only what it offers, and admits the hosts on its address's link, since nodes that join send their pods' packets there.

use std::io;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use ipnet::IpNet;

use super::Pods;
use crate::forwarding::{GUESTS, PODS, TUNNELS};
use crate::keeper::Keeper;
use crate::link::{LOOPBACK, Netlink};
use crate::nftables::ChainType::Filter;
use crate::nftables::Op::Is;
use crate::nftables::Side::{From, To};
use crate::nftables::{self, Family, Flow, Hook, Rule, Table, Term, Verdict};
use crate::{Error, Names, interfaces, mtu, node_netns};

/// After connection tracking, and on either side of the translations of Services and host ports.
const BEFORE_DNAT: i32 = -150;
const AFTER_DNAT: i32 = -50;
const FAMILIES: [Family; 2] = [Family::Ip, Family::Ip6];
/// The kinds of link through which the pods of CNI plug-ins reach their node.
const CNI_KINDS: [&str; 4] = ["veth", "bridge", "netkit", "openvswitch"];
/// The links on which the proxy's modes `ipvs` and `userspace` have the addresses of Services.
const PROXY_LINKS: &str = "kube-";
const DESTINATIONS: &str = "destinations";
const SOURCES: &str = "sources";

/// A static, because [`crate::cleanup`] has to end the repairs and knows a cluster by its names alone.
static KEPT: Mutex<Option<(Names, Keeper)>> = Mutex::new(None);

struct Guard {
    pods: Pods,
    /// The one address of the cluster.
    address: IpAddr,
    /// Those of the pods and of the Services.
    ranges: Vec<IpNet>,
    /// The state of the host for which `tables` were written.
    host: Option<Host>,
    tables: Vec<Table>,
}

/// The facts about the host that the rules depend on, and that change when it moves to another network.
#[derive(Debug, Default, PartialEq, Eq)]
struct Host {
    /// Its own addresses within the cluster's ranges, which others must still reach.
    addresses: Vec<IpAddr>,
    /// The links of its default routes, which may be of the same kinds as those of a CNI plug-in.
    uplinks: Vec<String>,
    /// The link of the cluster's address, unless that is loopback.
    offered_link: Option<String>,
}

/// Does nothing on a kernel without nf_tables, which [`is_guarded`] then tells.
pub(super) fn install(
    pods: Pods,
    address: IpAddr,
    service_ranges: Vec<IpNet>,
) -> Result<(), Error> {
    let names = pods.names.clone();
    let ranges = [pods.ranges.clone(), service_ranges].concat();
    let mut guard = Guard { pods, address, ranges, host: None, tables: Vec::new() };
    if let Err(error) = guard.repair() {
        let lacks_nftables = nftables::is_supported().is_ok_and(|is_supported| !is_supported);
        return if lacks_nftables { Ok(()) } else { Err(error) };
    }
    let mut last_failure = None;
    let keeper = Keeper::start(move || {
        let failure = guard.repair().err().map(|error| error.to_string());
        if let Some(error) = failure.as_ref().filter(|_| failure != last_failure) {
            tracing::error!(error, "other machines may reach the pods");
        }
        last_failure = failure;
    });
    let keeper = keeper.map_err(Error::io("watch", table_name(&names)))?;
    *kept() = Some((names, keeper));
    Ok(())
}

/// True if this process keeps other machines from its pods.
pub fn is_guarded() -> bool {
    kept().is_some()
}

/// Removes a cluster's guard. Idempotent.
pub fn release(names: &Names) -> Result<(), Error> {
    kept().take_if(|(own, _)| own == names);
    if node_netns::is_separate() {
        return Ok(());
    }
    let name = table_name(names);
    let removed = FAMILIES.into_iter().try_for_each(|family| nftables::delete_table(family, &name));
    removed.map_err(Error::io("remove", name))
}

impl Guard {
    /// Does nothing if the rules are current and intact.
    fn repair(&mut self) -> Result<(), Error> {
        let host = self.read_host()?;
        if self.host.as_ref() == Some(&host) && self.tables.iter_mut().all(Table::is_intact) {
            return Ok(());
        }
        self.host = None;
        let name = table_name(&self.pods.names);
        let is_used =
            |family: &Family| self.ranges.iter().any(|range| Family::of(range.addr()) == *family);
        let write = |family| -> io::Result<Table> {
            let mut table = Table::open(family, &name)?;
            self.stage(&mut table, family, &host);
            table.commit()?;
            Ok(table)
        };
        let tables: io::Result<_> = FAMILIES.into_iter().filter(is_used).map(write).collect();
        self.tables = tables.map_err(Error::io("write the nftables table", name))?;
        self.host = Some(host);
        Ok(())
    }

    fn read_host(&self) -> Result<Host, Error> {
        let mut addresses = interfaces::all().map_err(Error::io("list", "the host's addresses"))?;
        let offered = addresses.iter().find(|own| own.range.addr() == self.address);
        let offered = offered.map(|own| own.interface).filter(|_| !self.address.is_loopback());
        addresses.retain(|own| {
            let address = own.range.addr();
            !self.pods.gateways.contains(&address)
                && self.ranges.iter().any(|range| range.contains(&address))
        });
        // The list has a link for each pod, and most closed clusters do without it.
        let needs_names = offered.is_some() || !addresses.is_empty();
        let links = if needs_names { Netlink::open()?.links()? } else { Vec::new() };
        let name =
            |index: u32| links.iter().find(|link| link.index == index).map(|link| &link.name);
        addresses
            .retain(|own| !name(own.interface).is_some_and(|link| link.starts_with(PROXY_LINKS)));
        Ok(Host {
            addresses: addresses.iter().map(|own| own.range.addr()).collect(),
            uplinks: if self.pods.uses_cni { mtu::uplinks() } else { Vec::new() },
            offered_link: offered.and_then(name).cloned(),
        })
    }

    /// Replaces the table's content.
    fn stage(&self, table: &mut Table, family: Family, host: &Host) {
        table.reset();
        let own = host.addresses.iter().map(|address| (IpNet::from(*address), Verdict::Accept));
        let closed = self.ranges.iter().map(|range| (*range, Verdict::Drop));
        let destinations: Vec<Rule> = own
            .chain(closed)
            .filter(|(range, _)| Family::of(range.addr()) == family)
            .map(|(range, verdict)| vec![Term::Address(To, Is, range), Term::Then(verdict)])
            .collect();
        table.add_chain(DESTINATIONS, &destinations);

        let judge = || Term::Then(Verdict::Goto(DESTINATIONS.to_owned()));
        let accept = |condition| vec![condition, Term::Then(Verdict::Accept)];
        let from = |link: &str| Term::Interface(From, Is, link.to_owned());
        let mut sources = vec![accept(Term::Flow(Flow::Known))];
        sources.extend(host.uplinks.iter().map(|link| vec![from(link), judge()]));
        sources.extend([LOOPBACK].into_iter().chain(PODS).chain(GUESTS).map(from).map(accept));
        if self.pods.uses_cni {
            sources.extend(CNI_KINDS.map(Term::FromKind).map(accept));
        }
        if !self.address.is_loopback() {
            let links = host.offered_link.as_deref().into_iter().chain([TUNNELS]);
            sources.extend(links.map(from).map(accept));
        }
        sources.push(vec![judge()]);
        table.add_chain(SOURCES, &sources);

        let rules = [vec![Term::Then(Verdict::Goto(SOURCES.to_owned()))]];
        table.add_base_chain("before_dnat", (Filter, Hook::Prerouting, BEFORE_DNAT), &rules);
        if self.address.is_loopback() {
            table.add_base_chain("after_dnat", (Filter, Hook::Prerouting, AFTER_DNAT), &rules);
        }
    }
}

fn table_name(names: &Names) -> String {
    format!("{}-reach", names.nft_table())
}

fn kept() -> MutexGuard<'static, Option<(Names, Keeper)>> {
    KEPT.lock().unwrap_or_else(PoisonError::into_inner)
}
