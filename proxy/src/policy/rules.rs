//! The rules for a set of policies. They hold addresses and numbers only, never a user's text.
//!
//! ```text
//! postrouting ─► answers and the node's own packets pass
//!                egress:  return if a policy allows it, drop if the source is isolated
//!                ingress: the same for the destination
//! ```
//!
//! Postrouting sees bridged, routed and IPVS packets alike, after DNAT and before masquerading. Every
//! packet from a connection's client is judged, so a new policy also ends existing connections.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;

use api::selector::LabelSelector;
use client::Cache;
use ipnet::Ipv4Net;
use serde_json::Value;

use super::pod::Pod;
use crate::model::protocol;
use crate::objects::{Object, addresses, items, parsed, port_number, text};

/// The field names and packet fields of one direction.
pub struct Direction {
    pub name: &'static str,
    policy_type: &'static str,
    peers: &'static str,
    subject_field: &'static str,
    peer_field: &'static str,
}

pub const EGRESS: Direction = Direction {
    name: "egress",
    policy_type: "Egress",
    peers: "to",
    subject_field: "ip saddr",
    peer_field: "ip daddr",
};
pub const INGRESS: Direction = Direction {
    name: "ingress",
    policy_type: "Ingress",
    peers: "from",
    subject_field: "ip daddr",
    peer_field: "ip saddr",
};

pub struct World<'a> {
    pub policies: &'a [Arc<Object>],
    pub pods: Vec<&'a Pod>,
    pub namespaces: &'a Cache<Object>,
    pub pod_range: Ipv4Net,
}

impl World<'_> {
    /// The chain of a direction; empty if no pod of this node is isolated in it.
    pub fn rules(&self, direction: &Direction) -> Vec<String> {
        let (mut rules, mut isolated, field) = (vec![], vec![], direction.subject_field);
        for policy in self.policies {
            let spec = parsed(&policy.spec);
            if !items(&spec["policyTypes"]).iter().any(|one| one == direction.policy_type) {
                continue;
            }
            let mut subjects = self.select(policy, &spec);
            subjects.retain(|pod| pod.is_local);
            isolated.extend(&subjects);
            let Some(subjects) = pod_set(&subjects) else { continue };
            for rule in items(&spec[direction.name]) {
                let peers = any_of(&rule[direction.peers], |one| self.peer(policy, one, direction));
                for port in any_of(&rule["ports"], |port| self.port(port)) {
                    let allow = |peer| format!("{field} {subjects}{peer}{port} return");
                    rules.extend(peers.iter().map(allow));
                }
            }
        }
        rules.extend(pod_set(&isolated).map(|pods| format!("{field} {pods} drop")));
        if isolated.iter().any(|pod| pod.address.is_none()) {
            // A pod runs before its address is reported. Until then, any unknown one may be its.
            let local: Vec<_> = self.pods.iter().copied().filter(|pod| pod.is_local).collect();
            rules.extend(pod_set(&local).map(|known| format!("{field} {known} return")));
            rules.push(format!("{field} {} drop", self.pod_range));
        }
        rules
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

    fn peer(&self, policy: &Object, peer: &Value, direction: &Direction) -> Option<String> {
        let (block, field) = (&peer["ipBlock"], direction.peer_field);
        if block.is_null() {
            return Some(format!(" {field} {}", pod_set(&self.select(policy, peer))?));
        }
        let mut condition =
            format!(" {field} {}", text(&block["cidr"]).parse::<Ipv4Net>().ok()?.trunc());
        let except = set(Ipv4Net::aggregate(&addresses(&block["except"])).into_iter());
        condition.extend(except.map(|ranges| format!(" {field} != {ranges}")));
        Some(condition)
    }

    fn port(&self, port: &Value) -> Option<String> {
        let protocol = protocol(port);
        let condition = match &port["port"] {
            Value::Null => String::new(),
            Value::String(name) => {
                let of =
                    |pod: &&Pod| Some(format!("{} . {}", pod.address?, pod.port(name, protocol)?));
                format!(" ip daddr . th dport {}", set(self.pods.iter().filter_map(of))?)
            }
            number => match (port_number(number)?, port_number(&port["endPort"])) {
                (first, Some(last)) if first < last => format!(" th dport {first}-{last}"),
                (only, _) => format!(" th dport {only}"),
            },
        };
        Some(format!(" meta l4proto {}{condition}", protocol as u8))
    }
}

/// Alternative conditions. An empty list allows everything; an item that matches nothing has none.
fn any_of(list: &Value, condition: impl Fn(&Value) -> Option<String>) -> Vec<String> {
    match items(list) {
        [] => vec![String::new()],
        items => items.iter().filter_map(condition).collect(),
    }
}

fn pod_set(pods: &[&Pod]) -> Option<String> {
    set(pods.iter().filter_map(|pod| pod.address))
}

/// `None` if it is empty, which nft cannot express.
fn set(members: impl Iterator<Item = impl Display>) -> Option<String> {
    let members: BTreeSet<_> = members.map(|member| member.to_string()).collect();
    (!members.is_empty()).then(|| format!("{{ {} }}", Vec::from_iter(members).join(", ")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Ingress rules of a policy in namespace `a` for the pods of an app.
    fn rules(app: &str, rule: Value) -> Vec<String> {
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
            pod_range: "10.0.0.0/24".parse().unwrap(),
        };
        assert!(world.rules(&EGRESS).is_empty());
        world.rules(&INGRESS)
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
                &[" ip saddr { 10.0.0.3 }"],
            ),
            (
                json!({"from": [{"podSelector": web}, {"namespaceSelector": b}]}),
                &[" ip saddr { 10.0.0.2 }", " ip saddr { 10.0.0.3 }"],
            ),
            (
                json!({"from": [{"ipBlock": {"cidr": "10.0.0.0/8", "except": ["10.1.0.0/16"]}}]}),
                &[" ip saddr 10.0.0.0/8 ip saddr != { 10.1.0.0/16 }"],
            ),
            (
                json!({"ports": [{"port": "db"}, {"protocol": "UDP", "port": 1, "endPort": 9}]}),
                &[
                    " meta l4proto 6 ip daddr . th dport { 10.0.0.1 . 7 }",
                    " meta l4proto 17 th dport 1-9",
                ],
            ),
        ] {
            let ends = allowed.iter().map(|one| format!("{one} return")).chain([" drop".into()]);
            let expected: Vec<_> =
                ends.map(|end| format!("ip daddr {{ 10.0.0.1 }}{end}")).collect();
            assert_eq!(rules("db", rule), expected);
        }
    }

    #[test]
    fn a_pod_is_isolated_before_its_address_is_known() {
        let known = "ip daddr { 10.0.0.1, 10.0.0.2, 10.0.0.3 } return";
        assert_eq!(rules("new", json!({})), [known, "ip daddr 10.0.0.0/24 drop"]);
    }
}
