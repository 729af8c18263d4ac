//! The kernel's side of the proxy: choice of a mode that works, changes, and repair. Blocks.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io::{self, ErrorKind};

use crate::config::Mode;
use crate::model::{Change, Exposure, Family, Frontend, Route};
use crate::netlink::conntrack;
use crate::netlink::link::{self, AddressLink};
use crate::nftables::{Balancer, Table};
use crate::traces::Traces;
use crate::{Error, Settings, foreign_bridges, iptables, ipvs, program, userspace};

/// Tried in this order if the configured mode does not work.
const FALLBACKS: [Mode; 3] = [Mode::Nftables, Mode::Iptables, Mode::Userspace];

/// One mode for one family. It is dropped after an error.
pub(crate) trait Backend: Send {
    /// The first call brings all routes, and replaces those of an earlier run.
    fn apply(&mut self, changes: &[Change]) -> Result<(), Error>;
    /// Periodic work. False if the rules are gone, as after a firewall's reload.
    fn maintain(&mut self) -> bool;
}

#[derive(Default)]
pub struct Dataplane {
    settings: Settings,
    routes: BTreeMap<Frontend, Route>,
    /// The mode that has worked with these settings.
    mode: Option<Mode>,
    /// Empty if everything is to be written anew.
    backends: BTreeMap<Family, Box<dyn Backend>>,
    traces: Option<Traces>,
    warnings: Vec<String>,
}

impl Dataplane {
    /// Takes effect with the next `apply`.
    pub fn configure(&mut self, mut settings: Settings) {
        // A pod's answer would cross such a bridge untranslated.
        settings.config.masquerade_all |= settings
            .embedding
            .as_ref()
            .is_some_and(|cluster| foreign_bridges::may_bypass_rules(&cluster.names));
        if settings != self.settings {
            (self.settings, self.mode) = (settings, None);
            self.backends.clear();
        }
    }

    /// Looks for damage, which the next `apply` repairs.
    pub fn maintain(&mut self) {
        if !self.backends.values_mut().all(|backend| backend.maintain()) {
            tracing::warn!("the rules of Services were removed: writing them again");
            self.backends.clear();
        }
    }

    /// Sets or removes routes, each frontend at most once, and returns the mode in force. After an error
    /// the routes are remembered, and the next call writes all.
    pub fn apply(&mut self, routes: Vec<(Frontend, Option<Route>)>) -> Result<Mode, Error> {
        let mut changes = vec![];
        for (frontend, new) in routes {
            let old = match &new {
                Some(route) => self.routes.insert(frontend, route.clone()),
                None => self.routes.remove(&frontend),
            };
            changes.extend((old != new).then_some(Change { frontend, old, new }));
        }
        let result = self.guard_cluster_ips(&changes).and_then(|()| match self.mode {
            Some(mode) if self.backends.is_empty() => self.install(mode).map(|()| mode),
            Some(mode) => self.write(mode, changes).map(|()| mode),
            None => self.choose_mode(),
        });
        result.inspect_err(|_| self.backends.clear())
    }

    /// Tells the guard of a cluster with one address what is to be served, in any mode. An address that `changes` remove
    /// is still in the kernel, so it stays guarded until the next call.
    fn guard_cluster_ips(&self, changes: &[Change]) -> Result<(), Error> {
        let former =
            changes.iter().filter_map(|change| Some((&change.frontend, change.old.as_ref()?)));
        let routes = self.routes.iter().chain(former);
        let mut addresses = routes
            .filter(|(_, route)| route.exposure == Exposure::ClusterIp)
            .map(|(frontend, _)| frontend.address.ip());
        network::reach::guard_cluster_ips(&mut addresses)
            .map_err(io::Error::other)
            .map_err(Error::io("keep other machines from the cluster IPs"))
    }

    /// Messages for the operator since the last call.
    pub fn take_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.warnings)
    }

    fn traces(&mut self) -> Result<&mut Traces, Error> {
        let mut traces = match (self.traces.take(), &self.settings.embedding) {
            (Some(traces), _) => traces,
            (None, Some(cluster)) => Traces::of_cluster(&cluster.names)?,
            (None, None) => Traces::of_host(),
        };
        traces.excluded = self.settings.config.ipvs.excluded.clone();
        Ok(self.traces.insert(traces))
    }

    /// The new mode is complete before the former one is removed.
    fn choose_mode(&mut self) -> Result<Mode, Error> {
        let mut wanted = self.settings.config.mode;
        // A host has the chains and links of the other modes only once, and they are the original's.
        let is_copy = self.settings.config.is_copy();
        if is_copy && wanted != Mode::Nftables {
            self.warnings.push(format!("a copy beside its original uses nftables, not {wanted}"));
            wanted = Mode::Nftables;
        }
        let mut mode = wanted;
        if let Err(error) = self.install(wanted) {
            let mut others = FALLBACKS.into_iter().filter(|other| *other != wanted && !is_copy);
            let works = |other: &Mode| {
                self.install(*other)
                    .inspect_err(
                        |error| tracing::debug!(%error, "proxy mode {other} does not work"),
                    )
                    .is_ok()
            };
            let Some(other) = others.find(works) else {
                return Err(error);
            };
            mode = other;
            self.warnings.push(format!("proxy mode {wanted} does not work, using {mode}: {error}"));
        }
        self.mode = Some(mode);
        tracing::debug!("proxy mode: {mode}");
        match self.traces()?.remove_except(Some(mode)) {
            Err(Error::Io { cause, .. }) if cause.kind() == ErrorKind::PermissionDenied => {}
            result => self.warnings.extend(result.err().map(|error| error.to_string())),
        }
        let mut sysctls = self.settings.config.sysctls();
        sysctls.extend(self.settings.embedding.as_ref().map(|_| ("ipv4/ip_forward", 1)));
        for (name, value) in sysctls {
            self.warnings.extend(program::set_sysctl(name, value).err().map(|e| e.to_string()));
        }
        Ok(mode)
    }

    fn install(&mut self, mode: Mode) -> Result<(), Error> {
        self.backends.clear();
        if mode == Mode::Ipvs {
            ipvs::load_module()?;
        }
        let cluster = self.settings.embedding.clone();
        self.traces()?.claim(mode, cluster.as_ref())?;
        let added = |(frontend, route)| Change { frontend, old: None, new: Some(route) };
        self.write(mode, self.routes.clone().into_iter().map(added).collect())
    }

    fn write(&mut self, mode: Mode, changes: Vec<Change>) -> Result<(), Error> {
        let (v4, v6): (Vec<_>, _) = changes.into_iter().partition(|c| c.frontend.address.is_ipv4());
        for (family, changes) in [(Family::V4, v4), (Family::V6, v6)] {
            // IPv4 is set up at once; IPv6 too in a dual-stack cluster, else with its first Service.
            let is_due = family == Family::V4
                || family.ranges(&self.settings.service_ranges).next().is_some();
            if changes.is_empty() && (!is_due || self.backends.contains_key(&family)) {
                continue;
            }
            let backend = match self.backends.entry(family) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => entry.insert(open(mode, family, &self.settings)?),
            };
            backend.apply(&changes)?;
            if mode != Mode::Userspace
                && let Err(error) = conntrack::remove_stale(family, &changes)
            {
                tracing::warn!(%error, "UDP flows to former endpoints stay until they are idle");
            }
        }
        Ok(())
    }
}

fn open(mode: Mode, family: Family, settings: &Settings) -> Result<Box<dyn Backend>, Error> {
    Ok(match mode {
        Mode::Nftables => Box::new(Table::open(family, settings, Balancer::Nftables)?),
        Mode::Iptables => Box::new(iptables::Tables::open(family, settings)?),
        Mode::Ipvs => Box::new(ipvs::Servers::open(family, settings)?),
        Mode::Userspace => Box::new(match AddressLink::open(userspace::LINK, family) {
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                tracing::warn!("without CAP_NET_ADMIN, only addresses of this host are served");
                Addresses(None)
            }
            link => Addresses(Some(link.map_err(Error::io("create a link for Services"))?)),
        }),
    })
}

/// The kernel's part of the mode `userspace`: addresses to listen on, if the process may add any.
struct Addresses(Option<AddressLink>);

impl Backend for Addresses {
    fn apply(&mut self, changes: &[Change]) -> Result<(), Error> {
        let applied = self.0.as_mut().map_or(Ok(()), |link| link.apply(changes));
        applied.map_err(Error::io("assign the addresses of Services"))
    }

    fn maintain(&mut self) -> bool {
        self.0.is_none() || link::exists(userspace::LINK)
    }
}
