//! The facts that no object of the API has.

use jiff::Timestamp;
use local::health::{Contact, Probes, Server};

use crate::Unchecked;

#[derive(Clone, Debug, Default)]
pub struct Infrastructure {
    /// The first is the one that was asked.
    pub servers: Vec<Server>,
    pub probes: Probes,
    /// The process on the caller's machine, if the caller has its data directory. It has no name.
    pub local: Option<Server>,
    /// The time from which the history has all deletions.
    pub history_begins: Option<Timestamp>,
    pub unchecked: Vec<Unchecked>,
}

impl Infrastructure {
    /// The subject of [`Unchecked`] when there is no survey.
    pub const SURVEYED: &str =
        "the store's members, the network between nodes, certificates and backups";

    pub(super) fn answered(&self) -> impl Iterator<Item = &Server> {
        self.servers.iter().filter(|server| server.contact == Contact::Answered)
    }

    /// That of the server which has run longest.
    pub(crate) fn uptime(&self) -> Option<std::time::Duration> {
        self.answered().map(|server| super::findings::span(server.started, server.time)).max()
    }

    /// The local process comes last, because it may be one of the servers.
    pub(super) fn processes(&self) -> impl Iterator<Item = &Server> {
        self.answered().chain(&self.local)
    }

    /// True if a request to the node's kubelet would only wait for its time limit.
    pub(crate) fn is_silent(&self, node: &str) -> bool {
        self.probes.nodes.iter().any(|probe| probe.name == node && probe.kubelet_fault.is_some())
    }

    pub(crate) fn all_unchecked(&self) -> Vec<Unchecked> {
        let mut all = self.unchecked.clone();
        all.extend(self.probes.skipped.iter().map(|(what, why)| Unchecked::new(what, why)));
        for server in &self.servers {
            if let Contact::Untold(why) = &server.contact {
                all.push(Unchecked::new(&format!("server {}", server.name), why));
            }
            for (what, why) in &server.skipped {
                all.push(Unchecked::new(&format!("{what} on {}", server.name), why));
            }
        }
        for (what, why) in self.local.iter().flat_map(|local| &local.skipped) {
            if self.servers.first().is_none_or(|asked| !asked.skipped.contains_key(what)) {
                all.push(Unchecked::new(what, why));
            }
        }
        all
    }
}
