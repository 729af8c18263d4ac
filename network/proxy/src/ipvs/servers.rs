//! The virtual servers of one family.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;

use base::order::CollectOrdered;
use ipnet::IpNet;
use network::Protocol;

use super::control::Control;
use crate::dataplane::Backend;
use crate::model::{Change, Family, Frontend, Route};
use crate::netlink::link::{self, AddressLink};
use crate::nftables::{Balancer, Table};
use crate::{Error, Settings, program};

pub const LINK: &str = "kube-ipvs0";
/// Masquerading needs conntrack; the others end flows and affinity with their real server.
const SYSCTLS: [&str; 3] =
    ["ipv4/vs/conntrack", "ipv4/vs/expire_nodest_conn", "ipv4/vs/expire_quiescent_template"];

pub struct Servers {
    control: Control,
    table: Table,
    link: AddressLink,
    scheduler: String,
    node_addresses: Vec<IpAddr>,
    /// Virtual servers of an earlier run, until the first `apply`.
    inherited: BTreeSet<Frontend>,
    /// Virtual servers with real servers that have left but still have connections.
    draining: BTreeMap<Frontend, Route>,
}

pub fn load_module() -> Result<(), Error> {
    program::require_module("ip_vs", SYSCTLS[0])
}

/// True if there are virtual servers outside `excluded`.
pub fn is_in_use(excluded: &[IpNet]) -> bool {
    Control::open().and_then(|control| ours(&control, excluded)).is_ok_and(|all| !all.is_empty())
}

/// Removes the link and all virtual servers outside `excluded`. Without the link, none are a proxy's.
pub fn remove(excluded: &[IpNet]) -> io::Result<()> {
    if link::exists(LINK) {
        let control = Control::open()?;
        ours(&control, excluded)?.into_iter().try_for_each(|server| control.delete(server))?;
    }
    link::delete(LINK)
}

fn ours(control: &Control, excluded: &[IpNet]) -> io::Result<BTreeSet<Frontend>> {
    let is_ours = |one: &Frontend| !excluded.iter().any(|range| range.contains(&one.address.ip()));
    Ok(control.virtual_servers()?.into_iter().filter(is_ours).collect_set())
}

impl Servers {
    pub fn open(family: Family, settings: &Settings) -> Result<Self, Error> {
        let config = &settings.config.ipvs;
        let control = Control::open().map_err(Error::io("reach IPVS"))?;
        SYSCTLS.iter().try_for_each(|name| program::set_sysctl(name, 1))?;
        if config.strict_arp {
            program::set_sysctl("ipv4/conf/all/arp_ignore", 1)?;
            program::set_sysctl("ipv4/conf/all/arp_announce", 2)?;
        }
        control.set_timeouts(config.timeouts).map_err(Error::io("set the timeouts of IPVS"))?;
        let mut inherited =
            ours(&control, &config.excluded).map_err(Error::io("list virtual servers"))?;
        inherited.retain(|server| server.family() == family);
        Ok(Self {
            control,
            table: Table::open(family, settings, Balancer::Ipvs)?,
            link: AddressLink::open(LINK, family).map_err(Error::io(format!("create {LINK}")))?,
            scheduler: config.scheduler.unwrap_or("rr").to_owned(),
            node_addresses: settings.routed_node_addresses(family).unwrap_or_default(),
            inherited,
            draining: BTreeMap::new(),
        })
    }

    fn put(&mut self, server: Frontend, route: &Route) -> io::Result<()> {
        self.control.put(server, &self.scheduler, route.port.affinity)?;
        // IPVS has one list for all clients; the table drops those whom the policy Local binds.
        let policy = if route.drops() { route.inside_policy() } else { route.policy };
        let mut missing: BTreeSet<_> = route.port.endpoints(policy).iter().copied().collect_set();
        let mut leaving = vec![];
        for real in self.control.real_servers(server)? {
            if !missing.contains(&real.address) {
                leaving.push(real);
            } else if real.weight > 0 {
                missing.remove(&real.address);
            }
        }
        missing.into_iter().try_for_each(|real| self.control.put_real(server, real, 1))?;
        for real in leaving {
            if server.protocol == Protocol::Tcp && real.connections > 0 {
                self.control.put_real(server, real.address, 0)?;
                self.draining.insert(server, route.clone());
            } else {
                self.control.delete_real(server, real.address)?;
            }
        }
        Ok(())
    }

    fn change(&mut self, changes: &[Change]) -> io::Result<()> {
        let mut stale = std::mem::take(&mut self.inherited);
        for Change { frontend, new, .. } in changes {
            let servers = match frontend.is_node_port() {
                true => self.node_addresses.iter().map(|address| frontend.at(*address)).collect(),
                false => vec![*frontend],
            };
            for server in servers {
                stale.remove(&server);
                self.draining.remove(&server);
                match new {
                    Some(route) => self.put(server, route)?,
                    None => self.control.delete(server)?,
                }
            }
        }
        stale.into_iter().try_for_each(|server| self.control.delete(server))?;
        self.link.apply(changes)
    }
}

impl Backend for Servers {
    fn apply(&mut self, changes: &[Change]) -> Result<(), Error> {
        self.table.apply(changes)?;
        let operation = format!("write virtual servers with the scheduler {}", self.scheduler);
        self.change(changes).map_err(Error::io(operation))
    }

    fn maintain(&mut self) -> bool {
        let draining = std::mem::take(&mut self.draining);
        draining.iter().all(|(server, route)| self.put(*server, route).is_ok())
            && link::exists(LINK)
            && is_in_use(&[])
            && self.table.maintain()
    }
}
