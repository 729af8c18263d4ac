//! The Services that a pod calls, by its lookups, its settings and its log.

use outcomes::Streak;
use serde_json::Value;

use super::case::Case;
use crate::clues::{self, Address};
use crate::fields::{elements, namespace};
use crate::spec::{holds, pairs};
use crate::{Kind, Reference};

/// A Service that a pod calls. It need not exist.
pub(super) struct Callee {
    pub service: Reference,
    pub port: Option<u16>,
    /// False if the pod has the Service's address, and so needs no DNS.
    pub is_by_name: bool,
    /// True if the settings write it as only a host is written: with a port, or with `.svc`.
    pub is_surely_host: bool,
    /// True if the end of the log names it.
    pub is_logged: bool,
    /// The pod's lookups of its name, if DNS has seen any.
    pub lookups: Option<Streak>,
}

impl Case<'_> {
    /// Those of the settings come first, because they have ports. A Service comes once for each source and port.
    pub fn callees(&self) -> Vec<Callee> {
        let context = self.context;
        let lookups = context.state.evidence.observed.lookups_by(self.pod);
        let logged = if holds(self.pod, "Ready") {
            clues::sockets_in(self.log)
        } else {
            clues::last_words(self.log)
        };
        let named: Vec<Reference> =
            logged.iter().filter_map(|address| self.service(&address.host)).collect();
        let callee = |service: Reference| Callee {
            port: None,
            is_by_name: true,
            is_surely_host: false,
            is_logged: named.contains(&service),
            lookups: lookups.iter().find(|(name, _)| **name == service).map(|(_, streak)| *streak),
            service,
        };
        let addressed = |address: &Address| {
            Some(Callee {
                port: address.port,
                is_by_name: !context.services_by_ip.contains_key(address.host.as_str()),
                is_surely_host: address.port.is_some() || address.host.contains(".svc"),
                ..callee(self.service(&address.host)?)
            })
        };
        let mut callees: Vec<Callee> =
            clues::configured(self.pod).iter().filter_map(addressed).collect();
        // Any word of a log can be a host, so only the name of another application's Service counts.
        callees.extend(logged.iter().filter_map(addressed).filter(|callee| {
            context.state.find(&callee.service).is_some_and(|service| !self.is_behind(service))
        }));
        callees.extend(lookups.iter().map(|(service, _)| callee((*service).clone())));
        callees
    }

    /// The callees that may be behind a failure: those in the log's last words, or else those that were looked up.
    pub fn suspected_callees(&self) -> Vec<Callee> {
        let mut callees = self.callees();
        if callees.iter().any(|callee| callee.is_logged) {
            callees.retain(|callee| callee.is_logged);
        } else if !self.log.trim().is_empty() {
            callees.retain(|callee| callee.lookups.is_some());
        }
        callees
    }

    pub fn is_behind(&self, service: &Value) -> bool {
        let selector = &service["spec"]["selector"];
        namespace(service) == namespace(self.pod)
            && selector.is_object()
            && pairs(selector).all(|(key, value)| self.pod["metadata"]["labels"][key] == value)
    }

    /// The Service that a host stands for, which need not exist. `None` for a host outside the cluster.
    fn service(&self, host: &str) -> Option<Reference> {
        let state = self.context.state;
        if let Some(service) = self.context.services_by_ip.get(host) {
            return Some(Reference::to(Kind::Service, service));
        }
        let own = namespace(self.pod);
        let mut aliases = elements(&self.pod["spec"]["hostAliases"])
            .iter()
            .flat_map(|alias| elements(&alias["hostnames"]));
        if host == "localhost" || aliases.any(|alias| alias == host) {
            return None;
        }
        let labels: Vec<&str> = host.split('.').collect();
        let (name, namespace) = match labels[..] {
            [name] => (name, own),
            [name, namespace, "svc", ..] | [_, name, namespace, "svc", ..] => (name, namespace),
            [_, name]
                if state
                    .get(Kind::Service, own, name)
                    .is_some_and(|service| service["spec"]["clusterIP"] == "None") =>
            {
                (name, own)
            }
            [name, namespace]
                if namespace == own || state.get(Kind::Namespace, "", namespace).is_some() =>
            {
                (name, namespace)
            }
            _ => return None,
        };
        Some(Reference::new(Kind::Service, namespace, name))
    }
}
