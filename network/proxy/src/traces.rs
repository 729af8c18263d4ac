//! Traces of the modes in the kernel: their owner, and their removal.
//!
//! A cluster's nftables table has its name. The chains, links and virtual servers of the other modes have
//! kube-proxy's names, so the cluster notes in the alias of its bridge that they are its own. The note
//! outlives `kill -9` exactly as long as they do.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use base::task::BoxFuture;
use ipnet::IpNet;
use network::{Names, nftables};

use crate::config::Mode;
use crate::model::Family;
use crate::netlink::link;
use crate::{Embedding, Error, iptables, ipvs, program, settings, userspace};

#[derive(Default)]
pub struct Traces {
    modes: BTreeSet<Mode>,
    table: String,
    bridge: Option<String>,
    /// Ranges of virtual servers that are another program's.
    pub excluded: Vec<IpNet>,
}

/// `--cleanup`: removes what a proxy of its own process has left, in any mode.
pub fn remove_all(excluded: Vec<IpNet>) -> Result<(), Error> {
    Traces { excluded, ..Traces::of_host() }.remove_except(None)
}

/// Removes the rules of a cluster that has stopped or was killed, before its bridge goes. Those of network
/// policies stay as long as its pods.
pub fn remove_leftovers(names: &Names) -> BoxFuture<'_, Result<(), Error>> {
    Box::pin(async move {
        let names = names.clone();
        program::on_node(move || {
            let mut traces = Traces::of_cluster(&names)?;
            traces.modes.insert(Mode::Nftables); // Known by its name, even without the bridge.
            traces.remove_except(None)
        })
        .await
    })
}

impl Traces {
    pub fn of_host() -> Self {
        Self { modes: Mode::ALL.into(), table: settings::TABLE.to_owned(), ..Self::default() }
    }

    pub fn of_cluster(names: &Names) -> Result<Self, Error> {
        let note = link::alias(&names.bridge()).map_err(Error::io("look at the bridge"))?;
        Ok(Self {
            modes: note.split(' ').filter_map(|word| word.parse().ok()).collect_set(),
            excluded: note.split(' ').filter_map(|word| word.parse().ok()).collect(),
            table: settings::service_table(names),
            bridge: Some(names.bridge()),
        })
    }

    /// Notes a mode before it writes anything. Fails if that would overwrite another proxy's work.
    pub fn claim(&mut self, mode: Mode, cluster: Option<&Embedding>) -> Result<(), Error> {
        if let Some(cluster) = cluster.filter(|_| !self.modes.contains(&mode)) {
            if mode != Mode::Nftables && link::route_of(cluster.service_range) != self.bridge {
                return Err(Error::Occupied("another cluster was started first"));
            }
            let is_taken = match mode {
                Mode::Nftables => false,
                Mode::Iptables => iptables::is_installed(Family::V4),
                Mode::Ipvs => ipvs::is_in_use(&self.excluded),
                Mode::Userspace => link::exists(userspace::LINK),
            };
            if is_taken {
                return Err(Error::Occupied(
                    "another's rules are here (`coracle proxy --cleanup`)",
                ));
            }
        }
        self.modes.insert(mode);
        self.note()
    }

    pub fn remove_except(&mut self, kept: Option<Mode>) -> Result<(), Error> {
        let has_table = |mode| matches!(mode, Mode::Nftables | Mode::Ipvs);
        for mode in self.modes.clone().into_iter().filter(|mode| Some(*mode) != kept) {
            let failed = || Error::io(format!("remove the rules of the mode {mode}"));
            match mode {
                Mode::Nftables => {}
                Mode::Iptables => Family::ALL.into_iter().try_for_each(iptables::remove)?,
                Mode::Ipvs => ipvs::remove(&self.excluded).map_err(failed())?,
                Mode::Userspace => link::delete(userspace::LINK).map_err(failed())?,
            }
            if has_table(mode) && !kept.is_some_and(has_table) {
                let delete = |family: Family| nftables::delete_table(family.into(), &self.table);
                Family::ALL.into_iter().try_for_each(delete).map_err(failed())?;
            }
            self.modes.remove(&mode);
            self.note()?;
        }
        Ok(())
    }

    fn note(&self) -> Result<(), Error> {
        let Some(bridge) = self.bridge.as_ref().filter(|name| link::exists(name)) else {
            return Ok(());
        };
        let mut note = "kube-proxy:".to_owned();
        note.extend(self.modes.iter().map(|mode| format!(" {mode}")));
        if self.modes.contains(&Mode::Ipvs) {
            note.extend(self.excluded.iter().map(|range| format!(" {range}")));
        }
        link::set_alias(bridge, &note).map_err(Error::io(format!("note {note:?} on {bridge}")))
    }
}
