//! The namespaces that share a host. They may divide its paths, but none decides about the guards of another.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, OnceLock};

use proxy_http::host::for_named_host;

use super::aliases;
use super::client_check::ClientCheck;
use super::routes::{ACME_CHALLENGES, Warning};
use super::views::{Ingress, Rule};
use crate::objects::namespace;

/// The namespaces that ask for each host, also those that have lost it to an older Ingress.
#[derive(Default)]
pub struct Tenants(HashMap<String, HashSet<String>>);

impl Tenants {
    pub fn add(&mut self, ingress: &Ingress) {
        let rules = ingress.spec.rules.iter().filter(|rule| !is_for_challenges(rule));
        for host in rules.map(|rule| rule.host.clone()).chain(aliases::names(ingress)) {
            self.0.entry(host).or_default().insert(namespace(ingress).to_owned());
        }
    }

    /// True if this namespace, and no other, asks for the host or its wildcard. Age does not count, because an
    /// Ingress that is created anew is younger than one that has lain in wait.
    pub fn is_alone(&self, namespace: &str, host: &str) -> bool {
        let mut all = for_named_host(&self.0, host).flatten().peekable();
        all.peek().is_some() && all.all(|one| one == namespace)
    }
}

/// For each name, the namespaces that want their rules served under it, each with the host of those rules.
#[derive(Default)]
pub struct ChosenNames(HashMap<String, HashSet<(String, String)>>);

impl ChosenNames {
    pub fn add(&mut self, ingress: &Ingress) {
        let mut aliases = aliases::server_aliases(ingress);
        for rule in ingress.spec.rules.iter().filter(|rule| !rule.host.is_empty()) {
            // The first host takes all aliases.
            for name in std::mem::take(&mut aliases).into_iter().chain([rule.host.clone()]) {
                let choice = (namespace(ingress).to_owned(), rule.host.clone());
                self.0.entry(name).or_default().insert(choice);
            }
        }
    }

    /// True if the namespace itself offers its rules for `host` under `name`.
    pub fn has(&self, namespace: &str, host: &str, name: &str) -> bool {
        let choice = (namespace.to_owned(), host.to_owned());
        host.is_empty() || for_named_host(&self.0, name).any(|all| all.contains(&choice))
    }
}

fn is_for_challenges(rule: &Rule) -> bool {
    rule.http.paths.iter().all(|path| path.path.starts_with(ACME_CHALLENGES))
}

/// A demand for client certificates. `None` is one that is unusable, and so admits nobody.
type Demand = Option<Arc<ClientCheck>>;

/// The demand for client certificates that the rules of one namespace inherit at a host.
#[derive(Clone, Default)]
pub struct HostCheck {
    of_namespace: Arc<OnceLock<Demand>>,
    of_owner: Arc<OnceLock<Demand>>,
}

impl HostCheck {
    pub fn get(&self) -> Option<&Demand> {
        self.of_namespace.get().or(self.of_owner.get())
    }
}

/// The demands at one host. Its owner is the namespace of its oldest Ingress.
#[derive(Default)]
pub struct HostChecks {
    of_owner: Arc<OnceLock<Demand>>,
    by_namespace: HashMap<String, Arc<OnceLock<Demand>>>,
    oldest_usable: Option<Arc<ClientCheck>>,
}

impl HostChecks {
    pub fn join(&mut self, namespace: &str) -> HostCheck {
        let new = if self.by_namespace.is_empty() { self.of_owner.clone() } else { Arc::default() };
        let of_namespace = self.by_namespace.entry(namespace.to_owned()).or_insert(new).clone();
        HostCheck { of_namespace, of_owner: self.of_owner.clone() }
    }

    /// A namespace keeps its first demand. Warns if the demand does not hold for the whole host.
    pub fn demand(&mut self, joined: &HostCheck, host: &str, demand: &Demand) -> Option<Warning> {
        joined.of_namespace.get_or_init(|| demand.clone());
        if self.oldest_usable.is_none() {
            self.oldest_usable.clone_from(demand);
        }
        let is_partial = self.of_owner.get().is_none();
        is_partial.then(|| {
            let message = format!(
                "auth-tls-secret guards only this namespace's paths of the host {host:?}, whose oldest \
                 Ingress is in another namespace; annotate that one to guard all paths"
            );
            ("Conflict", message)
        })
    }

    /// The check for which a handshake asks. A client that shows no certificate still connects.
    pub fn for_handshake(&self) -> Option<&ClientCheck> {
        self.of_owner.get().and_then(Option::as_deref).or(self.oldest_usable.as_deref())
    }
}
