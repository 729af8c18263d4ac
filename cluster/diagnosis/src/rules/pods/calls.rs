//! The way from a pod to the Services and the API that it calls.

use serde_json::Value;

use super::case::Case;
use crate::clues::{self, Address, Clues};
use crate::fields::{condition, elements, is_internal, name, namespace, text};
use crate::finding::{Finding, Shown};
use crate::rules::network::isolation;
use crate::rules::{GRACE, rights};
use crate::spec::{holds, service_port};
use crate::{Kind, Rank, Reference, excerpt, words};

impl Case<'_> {
    /// Replaces a failure with the mistake that explains it, or makes it depend on the Services that the pod calls.
    pub fn traced(&self, failure: Finding) -> Finding {
        let clues = Clues::from_log(self.log);
        let addresses = self.suspected(&clues);
        let settings = [Kind::ConfigMap, Kind::Secret].into_iter().flat_map(|kind| self.used(kind));
        let denied =
            clues.denial.as_ref().map(|denial| rights::denied(self.context, self.pod, denial));
        let Some(mut cause) = denied.or_else(|| self.obstacle(&clues, &addresses)) else {
            let mut services: Vec<_> =
                addresses.iter().filter_map(|it| self.service(&it.host)).collect();
            if clues.has_failed_lookup {
                services.push(Reference::new(Kind::Service, "kube-system", "kube-dns"));
            }
            return failure.depending_on(services).suspecting(settings);
        };
        if cause.problem.object == failure.problem.object {
            cause.problem.message =
                excerpt(&format!("{} ({})", cause.problem.message, failure.problem.message));
            // Scripts know a pod's state by Kubernetes' word.
            cause.problem.reason = failure.problem.reason;
        }
        cause.suspecting(settings)
    }

    /// For a pod that is ready. Its settings alone may name a server that it never calls, so they only warn.
    pub fn failed_calls(&self) -> Vec<Finding> {
        if is_internal(namespace(self.pod)) || !self.is_settled() {
            return Vec::new();
        }
        let clues = Clues::from_log(self.log);
        let addresses = self.suspected(&clues);
        let denied =
            clues.denial.as_ref().map(|denial| rights::denied(self.context, self.pod, denial));
        let obstacle = denied
            .or_else(|| self.obstacle(&clues, &addresses))
            .or_else(|| isolation::forgotten_dns(self.context, self.pod));
        if let Some(mut finding) = obstacle {
            if finding.shown == Shown::Undecided {
                return vec![finding];
            }
            finding.problem.rank = if clues.is_empty() { Rank::Warning } else { Rank::Failure };
            let finding =
                finding.suspecting([self.workload.clone()]).suspecting(self.used(Kind::ConfigMap));
            return vec![finding.explaining(self.workload.clone())];
        }
        let called =
            addresses.iter().filter(|_| !clues.is_empty()).filter_map(|it| self.service(&it.host));
        let links = called.map(|service| {
            let mut link = self.context.link(&self.workload, vec![service]);
            // The workload is up, so the link must not pass for the cause of its other troubles.
            link.problem.rank = Rank::Warning;
            link
        });
        links.collect()
    }

    /// True if the run has started before a server that it calls was ready, so that the next one may succeed.
    pub fn has_preceded_its_server(&self, end: &Value) -> bool {
        let started = self.context.since(end, "/startedAt");
        self.suspected(&Clues::from_log(self.log))
            .iter()
            .filter_map(|it| self.context.state.find(&self.service(&it.host)?))
            .any(|service| {
                let servers = self
                    .context
                    .graph
                    .selected(service)
                    .into_iter()
                    .filter(|pod| holds(pod, "Ready"));
                let servers = servers
                    .take(words::MAX_CANDIDATES)
                    .filter(|pod| self.context.graph.workload(pod) != self.workload);
                // A Service gets its endpoint a moment after the pod is ready.
                servers
                    .map(|pod| self.context.lasted(condition(pod, "Ready")))
                    .max()
                    .is_some_and(|ready| ready < started + GRACE / 5)
            })
    }

    /// The addresses that may be behind a failure: those in the log's complaints, or else those in the settings.
    fn suspected(&self, clues: &Clues) -> Vec<Address> {
        let has_other_cause =
            clues.is_empty() && !self.log.trim().is_empty() && !holds(self.pod, "Ready");
        let mut configured = clues::configured(self.pod);
        if has_other_cause {
            configured.retain(|address| {
                clues::telling_line(self.log).is_some_and(|line| line.contains(&address.host))
            });
            return configured;
        }
        let exists = |address: &&Address| {
            self.service(&address.host).is_some_and(|it| self.context.state.find(&it).is_some())
        };
        let named: Vec<Address> =
            clues.mentioned.iter().filter(exists).chain(&clues.unknown_hosts).cloned().collect();
        if !named.is_empty() {
            // The settings know the port.
            configured.retain(|address| {
                named.iter().any(|it| self.service(&it.host) == self.service(&address.host))
            });
        }
        configured.extend(named);
        configured.dedup();
        configured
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
            .flat_map(|it| elements(&it["hostnames"]));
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
                    .is_some_and(|it| it["spec"]["clusterIP"] == "None") =>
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

    fn obstacle(&self, clues: &Clues, addresses: &[Address]) -> Option<Finding> {
        let state = self.context.state;
        let exists = |it: &Address| {
            self.service(&it.host).is_some_and(|service| state.find(&service).is_some())
        };
        let by_name = addresses
            .iter()
            .find(|it| exists(it) && !self.context.services_by_ip.contains_key(it.host.as_str()));
        let cut = (clues.has_failed_lookup || by_name.is_some())
            .then(|| isolation::cut_dns(self.context, self.pod));
        cut.flatten()
            .or_else(|| self.foreign_resolver(by_name?, clues))
            .or_else(|| addresses.iter().find_map(|it| self.wrong_address(it, clues)))
    }

    fn foreign_resolver(&self, address: &Address, clues: &Clues) -> Option<Finding> {
        let why = match text(self.pod, "/spec/dnsPolicy") {
            "Default" => "dnsPolicy: Default gives it the node's DNS servers; use ClusterFirst",
            "None" if clues.has_failed_lookup => {
                "dnsPolicy: None gives it only the servers of its dnsConfig"
            }
            "ClusterFirst" if self.pod["spec"]["hostNetwork"] == true => {
                "with hostNetwork it needs dnsPolicy: ClusterFirstWithHostNet"
            }
            _ => return None,
        };
        Some(self.mistake("WrongDNSPolicy", &format!("it cannot resolve {}: {why}", address.host)))
    }

    fn wrong_address(&self, address: &Address, clues: &Clues) -> Option<Finding> {
        let context = self.context;
        let target = self.service(&address.host)?;
        let Some(service) = context.state.find(&target) else {
            let is_meant = !clues.is_empty()
                && (clues.has_failed_lookup
                    || clues.mentioned.iter().any(|it| it.host == address.host));
            let is_wrong = context.state.lacks(&target)
                && address.host != name(self.pod)
                && (is_meant || self.is_slip(address, &target));
            return is_wrong.then(|| self.missing("it calls", &target));
        };
        if service["spec"]["type"] == "ExternalName" {
            return None;
        }
        let ports = elements(&service["spec"]["ports"]);
        let Some(number) = address.port else {
            let cuts: Option<Vec<_>> = ports
                .iter()
                .map(|port| isolation::cut_call(context, self.pod, service, port))
                .collect();
            return cuts?.into_iter().next();
        };
        if let Some(port) = service_port(service, &number.into()) {
            return isolation::cut_call(context, self.pod, service, port);
        }
        let message = format!(
            "it calls port {number} of the Service {}, whose ports are: {}",
            target.name,
            words::service_ports(service)
        );
        let is_own = crate::spec::pairs(&service["spec"]["selector"])
            .all(|(key, value)| self.pod["metadata"]["labels"][key] == value);
        (service["spec"]["clusterIP"] != "None" && !is_own)
            .then(|| self.mistake("PortNotFound", &message).suspecting([target]))
    }

    /// True if the settings alone show that a name was meant for a Service.
    fn is_slip(&self, address: &Address, target: &Reference) -> bool {
        let history = self.context.state.evidence.changes.iter();
        let has_existed = history
            .flat_map(crate::guess::parts)
            .any(|change| crate::guess::is_about(change, target));
        let is_surely_host = address.port.is_some() || address.host.contains(".svc");
        has_existed || is_surely_host && self.context.hint(target).is_some()
    }
}
