//! The rules for a set of policies, pods and namespaces.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use base::order::CollectOrdered;
use client::Cache;
use client::light::{Container, Namespace, Pod, PodSpec, PodStatus};
use client::placement::label_selector;
use ipnet::IpNet;
use k8s_openapi::apimachinery::pkg::apis::meta::v1 as meta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use objects::selector::LabelSelector;

use super::budget::{Budget, RULE_COST};
use super::dns::{self, Dns};
use super::proxies::Proxies;
use super::rules::{Addresses, Chain, Direction, Peer, Port, Rule, within};
use super::views::{self, Policy};
use crate::model::protocol;
use crate::objects::{addresses, label, namespace, port_number};

pub struct World<'a> {
    pub policies: &'a [Arc<Policy>],
    /// After [`prune`].
    pub pods: &'a [Arc<Pod>],
    pub namespaces: &'a Cache<Namespace>,
    pub dns: &'a Dns,
    pub proxies: &'a Proxies,
    pub node: &'a str,
    /// The ranges of its pods.
    pub ranges: Vec<IpNet>,
}

/// Keeps what policies read of a pod, with the named ports of all containers in one.
pub fn prune(pod: &mut Pod) {
    let PodSpec { node_name, host_network, containers, init_containers, .. } = (*pod.spec).clone();
    let PodStatus { phase, pod_ip, pod_ips, .. } = (*pod.status).clone();
    let ports = containers.iter().chain(&init_containers).flat_map(|one| &one.ports);
    let ports = Vec::from_iter(ports.filter(|port| port.name.is_some()).cloned());
    let containers = vec![Container { ports, ..Container::default() }].into();
    pod.spec = PodSpec { node_name, host_network, containers, ..PodSpec::default() }.into();
    pod.status = PodStatus { phase, pod_ip, pod_ips, ..PodStatus::default() }.into();
    // A change would end the sharing with other caches.
    if pod.metadata.annotations.is_some() {
        pod.metadata.annotations = None;
    }
}

/// A `podSelector` and a `namespaceSelector`.
type Selectors<'a> = [&'a Option<meta::LabelSelector>; 2];

impl World<'_> {
    /// Also returns the policies of which a rule was over the [`Budget`] of their namespace.
    pub fn chain(&self, direction: Direction) -> (Chain, Vec<Arc<Policy>>) {
        let (mut budgets, mut too_large) = (HashMap::<_, Budget>::new(), vec![]);
        let mut chain = Chain::closed(direction, self.ranges.clone());
        let is_here = |address: &IpAddr| within(&self.ranges, *address);
        let name_servers: Addresses =
            self.dns.0.iter().map(SocketAddr::ip).filter(is_here).collect_set();
        // Of all nodes: a CNI plug-in may give addresses of this node's range to others.
        chain.known.extend(self.attached().flat_map(ips).filter(is_here));
        chain.known.extend(&name_servers);
        let kind = direction.either("Egress", "Ingress");
        for policy in self.policies {
            if policy.spec.policy_types.iter().any(|one| one == kind) {
                let budget = budgets.entry(namespace(&**policy)).or_default();
                if !self.isolate_pods(policy, &mut chain, budget) {
                    too_large.push(policy.clone());
                }
                if direction == Direction::Ingress {
                    self.isolate_dns(policy, &name_servers, &mut chain);
                }
            }
        }
        if direction == Direction::Ingress {
            // These rules come last, so that they take the budget of no other.
            chain.proxy_sources = self.proxies.sources(self.node);
            let mut sources: Addresses =
                self.proxies.other_sources(self.node).into_iter().collect_set();
            for address in self.attached().flat_map(ips) {
                sources.remove(&address);
            }
            for policy in
                self.policies.iter().filter(|it| it.spec.policy_types.iter().any(|one| one == kind))
            {
                let budget = budgets.entry(namespace(&**policy)).or_default();
                if self.admit_proxies(policy, &sources, &mut chain, budget).is_none() {
                    too_large.push(policy.clone());
                }
            }
        }
        (chain, too_large)
    }

    /// Admits the proxies of other nodes, at `sources`, to this node's pods, and this node's proxy to their pods.
    /// `None` if that is over the budget.
    fn admit_proxies(
        &self,
        policy: &Policy,
        sources: &Addresses,
        chain: &mut Chain,
        budget: &mut Budget,
    ) -> Option<()> {
        for rule in &policy.spec.ingress {
            if sources.is_empty()
                || !rule.from.iter().any(|peer| self.stands_for_edge(policy, peer))
            {
                continue;
            }
            let mut local = Addresses::new();
            let mut remote = Addresses::new();
            for pod in self.select(policy, [&policy.spec.pod_selector, &None]) {
                let node = pod.spec.node_name.as_deref().unwrap_or_default();
                let subjects = if node == self.node { &mut local } else { &mut remote };
                subjects
                    .extend(ips(pod).into_iter().filter(|ip| self.proxies.is_in_range(node, *ip)));
            }
            if !local.is_empty() {
                budget.spend(rule.ports.len().max(1), sources.len())?;
                let open = self.rule(policy, &local, &[], &rule.ports, budget)?;
                chain.allowed.push(Rule { peers: vec![Peer::Pods(sources.clone())], ..open });
            }
            if !remote.is_empty() {
                let open = self.rule(policy, &remote, &[], &rule.ports, budget)?;
                let routes_of = Some(namespace(policy).to_owned());
                chain.remote.push(Rule { peers: vec![], routes_of, ..open });
            }
        }
        Some(())
    }

    /// False if a rule is left out.
    fn isolate_pods(&self, policy: &Policy, chain: &mut Chain, budget: &mut Budget) -> bool {
        let (spec, direction) = (&policy.spec, chain.direction);
        let mut pods = self.select(policy, [&spec.pod_selector, &None]);
        pods.retain(|pod| pod.spec.node_name.as_deref() == Some(self.node));
        let subjects = addresses_of(&pods);
        if subjects.is_empty() {
            return true;
        }
        let mut is_whole = true;
        for rule in direction.either(&spec.egress, &spec.ingress) {
            let peers = direction.either(&rule.to[..], &rule.from[..]);
            let make =
                |budget: &mut Budget| self.rule(policy, &subjects, peers, &rule.ports, budget);
            let Some(allowed) = budget.attempt(make) else {
                is_whole = false;
                continue;
            };
            let admits_edge = direction == Direction::Ingress
                && peers.iter().any(|peer| self.stands_for_edge(policy, peer));
            let routes_of = admits_edge.then(|| namespace(policy).to_owned());
            chain.allowed.push(Rule { routes_of, ..allowed });
            if direction == Direction::Egress {
                let ports =
                    self.dns.ports(&rule.ports, |ip| self.leads_to_dns(policy, &rule.to, ip));
                chain.allowed.push(Rule {
                    subjects: subjects.clone(),
                    peers: vec![Peer::Any],
                    ports,
                    routes_of: None,
                });
            }
        }
        chain.isolated.extend(subjects);
        is_whole
    }

    /// `None` if it is over the budget, which is charged as the sets are made.
    fn rule(
        &self,
        policy: &Policy,
        subjects: &Addresses,
        peers: &[views::Peer],
        ports: &[views::Port],
        budget: &mut Budget,
    ) -> Option<Rule> {
        let [peer_count, port_count] = [peers.len().max(1), ports.len().max(1)];
        budget.spend(peer_count.checked_mul(port_count)?, RULE_COST + subjects.len())?;
        let mut rule =
            Rule { subjects: subjects.clone(), peers: vec![], ports: vec![], routes_of: None };
        rule.peers.extend(peers.is_empty().then_some(Peer::Any));
        for peer in peers.iter().filter_map(|one| self.peer(policy, one)) {
            budget.spend(port_count, peer.addresses())?;
            rule.peers.push(peer);
        }
        rule.ports.extend(ports.is_empty().then_some(Port::Any));
        for port in ports.iter().filter_map(|one| self.port(one)) {
            budget.spend(peer_count, port.addresses())?;
            rule.ports.push(port);
        }
        Some(rule)
    }

    /// For ingress only: the queries that a server forwards are the node's own.
    fn isolate_dns(&self, policy: &Policy, servers: &Addresses, chain: &mut Chain) {
        if servers.is_empty() || !self.selects_dns(policy, [&policy.spec.pod_selector, &None]) {
            return;
        }
        chain.isolated.extend(servers);
        chain.allowed.extend(policy.spec.ingress.iter().map(|rule| Rule {
            subjects: servers.clone(),
            peers: self.peers(policy, &rule.from),
            ports: self.dns.ports(&rule.ports, |ip| servers.contains(&ip)),
            routes_of: None,
        }));
    }

    fn leads_to_dns(&self, policy: &Policy, peers: &[views::Peer], server: IpAddr) -> bool {
        let means_it = |peer: &views::Peer| match peer.ip_block {
            None => self.selects_dns(policy, [&peer.pod_selector, &peer.namespace_selector]),
            Some(_) => self.peer(policy, peer).is_some_and(|block| block.contains(server)),
        };
        peers.is_empty() || peers.iter().any(means_it)
    }

    /// Leaves out pods on the host's network, and those that have ended: their address may be another's.
    fn attached(&self) -> impl Iterator<Item = &Pod> {
        self.pods
            .iter()
            .map(|pod| &**pod)
            .filter(|pod| !pod.spec.host_network && !pod.is_finished())
    }

    fn select(&self, policy: &Policy, selectors: Selectors<'_>) -> Vec<&Pod> {
        let [pods, namespaces] = compile(selectors);
        let matching = self
            .attached()
            .filter(|pod| pods.iter().all(|selector| selector.matches(|key| label(*pod, key))));
        matching
            .filter(|pod| self.is_in_scope(policy, namespaces.as_ref(), namespace(*pod)))
            .collect()
    }

    /// True if the peer names a controller that has no pod, not even on a host's network.
    fn stands_for_edge(&self, policy: &Policy, peer: &views::Peer) -> bool {
        let selectors = compile([&peer.pod_selector, &peer.namespace_selector]);
        let [pods, namespaces] = &selectors;
        let is_controller = |pod: &Pod| {
            !pod.is_finished()
                && label(pod, "k8s-app") != Some(ingress_peers::OWN_NAME)
                && pods.iter().all(|selector| selector.matches(|key| label(pod, key)))
                && self.is_in_scope(policy, namespaces.as_ref(), namespace(pod))
                && ingress_peers::may_have_controller(&selectors, namespace(pod))
        };
        ingress_peers::is_named_by(&selectors)
            && !self.pods.iter().map(|pod| &**pod).any(is_controller)
    }

    fn selects_dns(&self, policy: &Policy, selectors: Selectors<'_>) -> bool {
        let [pods, namespaces] = compile(selectors);
        pods.iter().all(|selector| selector.matches(dns::label_of_server))
            && self.is_in_scope(policy, namespaces.as_ref(), dns::NAMESPACE)
    }

    fn is_in_scope(&self, policy: &Policy, namespaces: Option<&LabelSelector>, name: &str) -> bool {
        match namespaces {
            None => name == namespace(policy),
            Some(selector) => (self.namespaces.find("", name))
                .is_some_and(|namespace| selector.matches(|key| label(&*namespace, key))),
        }
    }

    /// Alternatives. An empty list allows everything.
    fn peers(&self, policy: &Policy, peers: &[views::Peer]) -> Vec<Peer> {
        match peers {
            [] => vec![Peer::Any],
            peers => peers.iter().filter_map(|one| self.peer(policy, one)).collect(),
        }
    }

    fn peer(&self, policy: &Policy, peer: &views::Peer) -> Option<Peer> {
        let selectors = [&peer.pod_selector, &peer.namespace_selector];
        Some(match &peer.ip_block {
            None => Peer::Pods(addresses_of(&self.select(policy, selectors))),
            Some(block) => Peer::Block {
                range: block.cidr.parse::<IpNet>().ok()?.trunc(),
                except: IpNet::aggregate(&addresses(&block.except)),
            },
        })
    }

    fn port(&self, port: &views::Port) -> Option<Port> {
        let wanted = protocol(&port.protocol);
        Some(match &port.port {
            None => Port::Numbers(wanted, 0..=u16::MAX),
            Some(IntOrString::String(name)) => {
                let servers = self.attached().filter_map(|pod| {
                    let mut ports = pod.spec.containers.iter().flat_map(|one| &one.ports);
                    let named = ports.find(|one| {
                        one.name.as_deref() == Some(name) && protocol(&one.protocol) == wanted
                    });
                    let number = port_number(named?.container_port)?;
                    Some(ips(pod).into_iter().map(move |ip| SocketAddr::new(ip, number)))
                });
                Port::Named(wanted, servers.flatten().collect_set())
            }
            Some(IntOrString::Int(number)) => {
                let first = port_number(*number)?;
                Port::Numbers(wanted, first..=port_number(port.end_port).unwrap_or(0).max(first))
            }
        })
    }
}

fn compile(selectors: Selectors<'_>) -> [Option<LabelSelector>; 2] {
    let read = |given| label_selector(Some(given)).unwrap_or(LabelSelector::nothing());
    selectors.map(|given| given.as_ref().map(read))
}

fn ips(pod: &Pod) -> Vec<IpAddr> {
    addresses(pod.status.pod_ips.iter().map(|one| &one.ip).chain(&pod.status.pod_ip))
}

fn addresses_of(pods: &[&Pod]) -> Addresses {
    pods.iter().flat_map(|pod| ips(pod)).collect_set()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::objects::of;
    use crate::policy::{Connection, table};

    /// The end of every chain.
    const OTHERS: [&str; 2] =
        ["ip daddr { 10.0.0.1, 10.0.0.2, 10.0.0.3 } return", "ip daddr 10.0.0.0/24 drop"];

    fn rules(app: &str, rule: Value) -> Vec<String> {
        table::listed(chain(app, rule))
    }

    /// Ingress rules of a policy in namespace `a` for the pods of an app.
    fn chain(app: &str, rule: Value) -> Chain {
        let pods = [("a", "db", "1"), ("a", "web", "2"), ("b", "web", "3"), ("a", "new", "")];
        let pods = pods.map(|(namespace, app, host)| {
            let mut pod = of(json!({
                "metadata": {"namespace": namespace, "labels": {"app": app}},
                "spec": {"nodeName": "n", "containers": [{"ports": [{"name": app, "containerPort": 7}]}]},
                "status": {"podIP": format!("10.0.0.{host}")},
            }));
            prune(&mut pod);
            Arc::new(pod)
        });
        let namespace = |name| of(json!({"metadata": {"name": name, "labels": {"is": name}}}));
        let subjects = json!({"matchLabels": {"app": app}});
        let rules = if rule.is_array() { rule } else { json!([rule]) };
        let spec = json!({"podSelector": subjects, "policyTypes": ["Ingress"], "ingress": rules});
        let world = World {
            policies: &[of(json!({"metadata": {"namespace": "a"}, "spec": spec}))],
            pods: &pods,
            dns: &Dns::default(),
            proxies: &Proxies::default(),
            node: "n",
            namespaces: &Cache::of(["a", "b"].map(namespace)),
            ranges: vec!["10.0.0.0/24".parse().unwrap()],
        };
        assert!(world.chain(Direction::Egress).0.isolated.is_empty());
        world.chain(Direction::Ingress).0
    }

    #[test]
    #[ignore = "needs root"]
    fn peers_and_ports_become_conditions() {
        let [web, b] =
            [json!({"app": "web"}), json!({"is": "b"})].map(|l| json!({"matchLabels": l}));
        for (rule, allowed) in [
            (json!({}), &[""][..]),
            (json!({"from": [{"podSelector": b}]}), &[]),
            (json!({"ports": [{"port": "none"}]}), &[]),
            (json!({"from": [{"ipBlock": {"cidr": "::/0"}}]}), &[]),
            (
                json!({"from": [{"podSelector": web, "namespaceSelector": b}]}),
                &[" ip saddr 10.0.0.3"],
            ),
            (
                json!({"from": [{"podSelector": web}, {"namespaceSelector": b}]}),
                &[" ip saddr 10.0.0.2", " ip saddr 10.0.0.3"],
            ),
            (
                json!({"from": [{"ipBlock": {"cidr": "10.0.0.0/8", "except": ["10.1.0.0/16"]}}]}),
                &[" ip saddr 10.0.0.0/8 ip saddr != { 10.1.0.0/16 }"],
            ),
            (
                json!({"ports": [{"port": "db"}, {"protocol": "UDP", "port": 1, "endPort": 9}]}),
                &[" ip daddr . tcp dport { 10.0.0.1 . 7 }", " udp dport 1-9"],
            ),
        ] {
            let ends = allowed.iter().map(|one| format!("{one} return")).chain([" drop".into()]);
            let own = ends.map(|end| format!("ip daddr 10.0.0.1{end}"));
            let expected: Vec<_> = own.chain(OTHERS.map(str::to_owned)).collect();
            assert_eq!(rules("db", rule), expected);
        }
    }

    #[test]
    fn relayed_connections_are_judged_by_the_same_rules() {
        let block = json!({"ipBlock": {"cidr": "192.0.2.0/24", "except": ["192.0.2.0/30"]}});
        let ports = json!([{"port": "db"}, {"port": 20, "endPort": 29}, {"protocol": "UDP"}]);
        let rule = json!({"from": [{"podSelector": {}}, block], "ports": ports});
        for (app, client, server, is_allowed) in [
            ("db", "10.0.0.2:1", "10.0.0.1:7", true),
            ("db", "10.0.0.2:1", "10.0.0.1:8", false),
            ("db", "10.0.0.3:1", "10.0.0.1:7", false),
            ("db", "10.0.0.3:1", "10.0.0.2:7", true),
            ("db", "10.0.0.3:1", "10.0.0.9:7", false),
            ("db", "10.0.0.3:1", "10.0.1.9:7", true),
            ("db", "[::ffff:192.0.2.9]:1", "10.0.0.1:29", true),
            ("db", "192.0.2.1:1", "10.0.0.1:29", false),
            ("new", "10.0.0.3:1", "10.0.0.1:7", true),
            ("new", "10.0.0.3:1", "10.0.0.9:7", false),
        ] {
            let [client, server] = [client, server].map(|end| end.parse().unwrap());
            let connection = Connection::new(client, server, network::Protocol::Tcp);
            assert_eq!(
                chain(app, rule.clone()).allows(&connection),
                is_allowed,
                "{client} to {server}"
            );
        }
    }

    #[test]
    fn a_rule_over_the_budget_allows_nothing() {
        let except: Vec<_> = (0..250).map(|at| format!("192.0.{at}.1/32")).collect();
        let block = json!({"ipBlock": {"cidr": "0.0.0.0/0", "except": except}});
        let pods = json!({"podSelector": {}});
        for (peer, count, is_allowed) in
            [(&pods, 90, true), (&pods, 5000, false), (&block, 50, true), (&block, 90, false)]
        {
            let rule = json!({"from": vec![peer; count], "ports": vec![json!({"port": 7}); count]});
            let [client, server] = ["10.0.0.2:1", "10.0.0.1:7"].map(|end| end.parse().unwrap());
            let connection = Connection::new(client, server, network::Protocol::Tcp);
            assert_eq!(chain("db", rule.clone()).allows(&connection), is_allowed, "{count}");
            let later = json!({"from": vec![&pods; 500], "ports": [{"port": 7}]});
            assert!(chain("db", json!([rule, later])).allows(&connection), "after {count}");
        }
    }

    #[test]
    #[ignore = "needs root"]
    fn a_pod_is_isolated_before_its_address_is_known() {
        assert_eq!(rules("new", json!({})), OTHERS);
    }
}
