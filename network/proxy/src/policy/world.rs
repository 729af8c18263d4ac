//! The rules for a set of policies, pods and namespaces.

use std::net::SocketAddr;
use std::sync::Arc;

use client::Cache;
use ipnet::IpNet;
use objects::selector::LabelSelector;
use serde_json::Value;

use super::pod::Pod;
use super::rules::{Addresses, Chain, Direction, Peer, Port, Rule};
use crate::model::protocol;
use crate::objects::{Object, addresses, items, parsed, port_number, text};

pub struct World<'a> {
    pub policies: &'a [Arc<Object>],
    pub pods: Vec<&'a Pod>,
    pub namespaces: &'a Cache<Object>,
    /// The ranges of this node's pods.
    pub ranges: Vec<IpNet>,
}

impl World<'_> {
    pub fn chain(&self, direction: Direction) -> Chain {
        let (mut allowed, mut isolated) = (vec![], Vec::<&Pod>::new());
        for policy in self.policies {
            let spec = parsed(&policy.spec);
            if !items(&spec["policyTypes"])
                .iter()
                .any(|one| one == direction.either("Egress", "Ingress"))
            {
                continue;
            }
            let mut subjects = self.select(policy, &spec);
            subjects.retain(|pod| pod.is_local);
            isolated.extend(&subjects);
            let rules = items(&spec[direction.name()]).iter().filter(|_| !subjects.is_empty());
            allowed.extend(rules.map(|rule| Rule {
                subjects: addresses_of(&subjects),
                peers: any_of(&rule[direction.either("to", "from")], Peer::Any, |one| {
                    self.peer(policy, one)
                }),
                ports: any_of(&rule["ports"], Port::Any, |one| self.port(one)),
            }));
        }
        let unknown = isolated.iter().any(|pod| pod.addresses.is_empty()).then(|| {
            let local: Vec<_> = self.pods.iter().copied().filter(|pod| pod.is_local).collect();
            (self.ranges.clone(), addresses_of(&local))
        });
        Chain { direction, allowed, isolated: addresses_of(&isolated), unknown }
    }

    /// The pods that `podSelector` and `namespaceSelector` of a spec or a peer select.
    fn select(&self, policy: &Object, selectors: &Value) -> Vec<&Pod> {
        let [pods, namespaces] = ["podSelector", "namespaceSelector"].map(|field| {
            let given = Some(&selectors[field]).filter(|selector| !selector.is_null())?;
            Some(LabelSelector::from_object(Some(given)).unwrap_or(LabelSelector::nothing()))
        });
        let is_in_scope = |name: &str| match &namespaces {
            None => name == policy.namespace(),
            Some(selector) => (self.namespaces.find("", name))
                .is_some_and(|namespace| selector.matches(|key| namespace.label(key))),
        };
        let matching = (self.pods.iter().copied()).filter(|pod| {
            pods.iter().all(|selector| selector.matches(|key| pod.object.label(key)))
        });
        matching.filter(|pod| is_in_scope(pod.object.namespace())).collect()
    }

    fn peer(&self, policy: &Object, peer: &Value) -> Option<Peer> {
        Some(match &peer["ipBlock"] {
            Value::Null => Peer::Pods(addresses_of(&self.select(policy, peer))),
            block => Peer::Block {
                range: text(&block["cidr"]).parse().ok()?,
                except: IpNet::aggregate(&addresses(&block["except"])),
            },
        })
    }

    fn port(&self, port: &Value) -> Option<Port> {
        let protocol = protocol(port);
        Some(match &port["port"] {
            Value::Null => Port::Numbers(protocol, 0..=u16::MAX),
            Value::String(name) => {
                let pods =
                    self.pods.iter().filter_map(|pod| Some((pod, pod.port(name, protocol)?)));
                let servers = pods.flat_map(|(pod, port)| {
                    pod.addresses.iter().map(move |ip| SocketAddr::new(*ip, port))
                });
                Port::Named(protocol, servers.collect())
            }
            number => {
                let first = port_number(number)?;
                Port::Numbers(
                    protocol,
                    first..=port_number(&port["endPort"]).unwrap_or(0).max(first),
                )
            }
        })
    }
}

/// Alternatives. An empty list allows everything.
fn any_of<T>(list: &Value, everything: T, read: impl Fn(&Value) -> Option<T>) -> Vec<T> {
    match items(list) {
        [] => vec![everything],
        items => items.iter().filter_map(read).collect(),
    }
}

fn addresses_of(pods: &[&Pod]) -> Addresses {
    pods.iter().flat_map(|pod| &pod.addresses).copied().collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::policy::{Connection, table};

    fn rules(app: &str, rule: Value) -> Vec<String> {
        table::listed(chain(app, rule))
    }

    /// Ingress rules of a policy in namespace `a` for the pods of an app.
    fn chain(app: &str, rule: Value) -> Chain {
        let pods = [("a", "db", "1"), ("a", "web", "2"), ("b", "web", "3"), ("a", "new", "")];
        let pods = pods.map(|(namespace, app, host)| {
            let pod = json!({
                "metadata": {"namespace": namespace, "labels": {"app": app}},
                "spec": {"nodeName": "n", "containers": [{"ports": [{"name": app, "containerPort": 7}]}]},
                "status": {"podIP": format!("10.0.0.{host}")},
            });
            Pod::of(&Object::of(pod), "n").unwrap()
        });
        let namespace =
            |name| Object::of(json!({"metadata": {"name": name, "labels": {"is": name}}}));
        let subjects = json!({"matchLabels": {"app": app}});
        let spec = json!({"podSelector": subjects, "policyTypes": ["Ingress"], "ingress": [rule]});
        let world = World {
            policies: &[Object::of(json!({"metadata": {"namespace": "a"}, "spec": spec}))],
            pods: pods.iter().collect(),
            namespaces: &Cache::of(["a", "b"].map(namespace).map(Arc::unwrap_or_clone)),
            ranges: vec!["10.0.0.0/24".parse().unwrap()],
        };
        assert!(world.chain(Direction::Egress).isolated.is_empty());
        world.chain(Direction::Ingress)
    }

    #[test]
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
            let expected: Vec<_> = ends.map(|end| format!("ip daddr 10.0.0.1{end}")).collect();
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
            ("db", "10.0.0.3:1", "10.0.0.9:7", true),
            ("db", "[::ffff:192.0.2.9]:1", "10.0.0.1:29", true),
            ("db", "192.0.2.1:1", "10.0.0.1:29", false),
            ("new", "10.0.0.3:1", "10.0.0.1:7", true),
            ("new", "10.0.0.3:1", "10.0.0.9:7", false),
        ] {
            let [client, server] = [client, server].map(|end| end.parse().unwrap());
            let connection = Connection::new(client, server, network::Protocol::Tcp);
            assert_eq!(
                chain(app, rule.clone()).allows(connection),
                is_allowed,
                "{client} to {server}"
            );
        }
    }

    #[test]
    fn a_pod_is_isolated_before_its_address_is_known() {
        let known = "ip daddr { 10.0.0.1, 10.0.0.2, 10.0.0.3 } return";
        assert_eq!(rules("new", json!({})), [known, "ip daddr 10.0.0.0/24 drop"]);
    }
}
