//! Verdicts on addresses without a pod, on the built-in DNS and on the proxy of Ingresses.

use std::sync::Arc;

use client::Cache;
use client::light::{Namespace, Node, Pod};
use network::Protocol::{self, Tcp, Udp};
use serde_json::{Value, json};

use super::dns::Dns;
use super::gate::{Gate, Verdicts};
use super::proxies::Proxies;
use super::rules::{Connection, Direction};
use super::world::World;
use crate::objects::of;
use crate::views::EndpointSlice;

/// The name servers of this node and of another, which did not get port 53.
const SERVERS: [&str; 2] = ["10.0.0.1:5300", "10.0.1.1:5300"];

/// The verdicts of the node of 10.0.0.0/24 under one policy.
fn gate(namespace: &str, spec: Value) -> Gate {
    gate_beside(namespace, spec, &[])
}

fn gate_beside(namespace: &str, spec: Value, further: &[Arc<Pod>]) -> Gate {
    let pods = [("a", 2, "Running"), ("b", 3, "Running"), ("a", 4, "Failed")];
    let pods: [Arc<Pod>; 3] = pods.map(|(namespace, host, phase)| {
        of(json!({
            "metadata": {"namespace": namespace},
            "spec": {"nodeName": "n"},
            "status": {"phase": phase, "podIP": format!("10.0.0.{host}")},
        }))
    });
    let namespaces: [Namespace; 3] = ["a", "b", "kube-system"]
        .map(|name| of(json!({"metadata": {"name": name, "labels": {"is": name}}})));
    let labels = json!({"endpointslice.kubernetes.io/managed-by": "coracle-dns"});
    let slice: EndpointSlice = of(json!({
        "metadata": {"namespace": "kube-system", "name": "kube-dns", "labels": labels},
        "endpoints": [{"addresses": ["10.0.0.1"]}, {"addresses": ["10.0.1.1"]}],
        "ports": [{"name": "dns", "port": 5300}],
    }));
    let dns = Dns::read(&Cache::of([slice]));
    let nodes: [Arc<Node>; 2] =
        [("n", "10.0.0.0/24"), ("m", "10.0.1.0/24")].map(|(name, range)| {
            of(json!({"metadata": {"name": name}, "spec": {"podCIDRs": [range]}}))
        });
    let world = World {
        proxies: &Proxies::from_nodes(&nodes),
        policies: &[of(json!({"metadata": {"namespace": namespace}, "spec": spec}))],
        pods: &[&pods[..], further].concat(),
        namespaces: &Cache::of(namespaces),
        dns: &dns,
        node: "n",
        ranges: vec!["10.0.0.0/24".parse().unwrap()],
    };
    let (gate, chains) = (Gate::closed(), Direction::ALL.map(|one| world.chain(one).0).into());
    gate.set(Verdicts { chains, node: ["10.0.0.1".parse().unwrap()].into(), dns: dns.clone() });
    gate
}

fn passes(gate: &Gate, client: u8, server: &str, protocol: Protocol) -> bool {
    gate.allows(&Connection::new(([10, 0, 0, client], 1).into(), server.parse().unwrap(), protocol))
}

#[test]
fn an_address_without_a_live_pod_is_closed_under_any_policy() {
    let gate = gate("elsewhere", json!({"podSelector": {}, "policyTypes": ["Ingress"]}));
    for (host, is_open) in [(3, true), (4, false), (9, false)] {
        assert_eq!(passes(&gate, host, "192.0.2.1:80", Tcp), is_open, "from {host}");
        assert_eq!(passes(&gate, 2, &format!("10.0.0.{host}:80"), Tcp), is_open, "to {host}");
    }
}

#[test]
fn egress_rules_mean_the_same_for_dns_on_every_node() {
    let system = json!({"matchLabels": {"is": "kube-system"}});
    let pods = |app: &str| json!({"matchLabels": {"k8s-app": app}});
    let usual = json!([{"namespaceSelector": system, "podSelector": pods("kube-dns")}]);
    let udp = |port: Value| json!([{"protocol": "UDP", "port": port}]);
    for (rules, expected) in [
        (json!([]), [false, false]),
        (json!([{"to": usual}]), [true, true]),
        (json!([{"to": usual, "ports": udp(json!(53))}]), [true, false]),
        (json!([{"to": usual, "ports": udp(json!("dns"))}]), [true, false]),
        (json!([{"to": usual, "ports": [{"port": "dns-tcp"}]}]), [false, true]),
        (json!([{"to": usual, "ports": [{"port": 80}]}]), [false, false]),
        (json!([{"ports": [{"port": 50, "endPort": 60}]}]), [false, true]),
        (json!([{"to": [{"namespaceSelector": {}}]}]), [true, true]),
        (json!([{"to": [{"podSelector": pods("kube-dns")}]}]), [false, false]),
        (json!([{"to": [{"namespaceSelector": {}, "podSelector": pods("x")}]}]), [false, false]),
        (
            json!([{"to": [{"ipBlock": {"cidr": "10.0.0.0/8"}}], "ports": udp(json!(53))}]),
            [true, false],
        ),
    ] {
        let gate =
            gate("a", json!({"podSelector": {}, "policyTypes": ["Egress"], "egress": rules}));
        for server in SERVERS {
            assert_eq!([Udp, Tcp].map(|it| passes(&gate, 2, server, it)), expected, "{rules}");
            assert!(passes(&gate, 3, server, Udp), "another namespace: {rules}");
        }
        assert!(!passes(&gate, 2, "10.0.1.1:22", Tcp), "the rest of the other node: {rules}");
    }
}

#[test]
fn ingress_rules_of_kube_system_hold_for_dns() {
    let from = json!([{"namespaceSelector": {"matchLabels": {"is": "a"}}}]);
    let rules = json!([{"from": from, "ports": [{"protocol": "UDP", "port": 53}]}]);
    let spec = json!({"podSelector": {}, "policyTypes": ["Ingress"], "ingress": rules});
    let gate = gate("kube-system", spec);
    for (client, protocol, expected) in [(2, Udp, true), (2, Tcp, false), (3, Udp, false)] {
        assert_eq!(passes(&gate, client, SERVERS[0], protocol), expected, "{client} {protocol:?}");
    }
    assert!(passes(&gate, 3, "10.0.0.1:6443", Tcp), "the node itself stays open to its pods");
}

fn passes_edge(gate: &Gate, client: &str, server: &str) -> bool {
    gate.allows(&Connection::through_edge(
        client.parse().unwrap(),
        server.parse().unwrap(),
        Some(&Arc::from("a")),
    ))
}

#[test]
fn only_a_peer_that_names_a_controller_admits_visitors() {
    let namespace = |name: &str| json!({"matchLabels": {"kubernetes.io/metadata.name": name}});
    let app = |name: &str| json!({"matchLabels": {"app.kubernetes.io/name": name}});
    let others = json!({"key": "name", "operator": "NotIn", "values": ["ingress-nginx", ""]});
    for (namespaces, pods, expected) in [
        (namespace("ingress-nginx"), json!({}), true),
        (json!({"matchLabels": {"name": "ingress-nginx"}}), Value::Null, true),
        (namespace("envoy-gateway-system"), Value::Null, true),
        (namespace("kube-system"), app("traefik"), true),
        (namespace("kube-system"), json!({"matchLabels": {"k8s-app": "coracle-ingress"}}), true),
        (json!({}), app("ingress-nginx"), true),
        (json!({}), Value::Null, false),
        (namespace("kube-system"), Value::Null, false),
        (namespace("ingress-nginx"), app("exporter"), false),
        (namespace("b"), app("traefik"), false),
        (Value::Null, app("traefik"), false),
        (json!({"matchExpressions": [others]}), Value::Null, false),
    ] {
        let peer = json!({"namespaceSelector": namespaces, "podSelector": pods});
        let rules = json!([{"from": [peer], "ports": [{"port": 80}]}]);
        let gate =
            gate("a", json!({"podSelector": {}, "policyTypes": ["Ingress"], "ingress": rules}));
        let visitor = "192.0.2.7:1";
        assert_eq!(passes_edge(&gate, visitor, "10.0.0.2:80"), expected, "{peer}");
        assert!(!passes_edge(&gate, visitor, "10.0.0.2:81"), "another port: {peer}");
        let relayed =
            Connection::new(visitor.parse().unwrap(), "10.0.0.2:80".parse().unwrap(), Tcp);
        assert!(!gate.allows(&relayed), "a node port: {peer}");
    }
}

#[test]
fn the_proxy_stands_in_only_for_an_absent_controller_and_for_the_pods_own_namespace() {
    for (named, running, publisher, expected) in [
        ("traefik", "other", Some("a"), true),
        ("traefik", "other", Some("b"), false),
        ("traefik", "other", None, false),
        ("traefik", "traefik", Some("a"), false),
        ("coracle-ingress", "coracle-ingress", Some("a"), true),
    ] {
        let pod: Arc<Pod> = of(json!({
            "metadata": {"namespace": "kube-system", "labels": {"k8s-app": running}},
            "spec": {"hostNetwork": true},
            "status": {"phase": "Running"},
        }));
        let peer =
            json!({"namespaceSelector": {}, "podSelector": {"matchLabels": {"k8s-app": named}}});
        let spec =
            json!({"podSelector": {}, "policyTypes": ["Ingress"], "ingress": [{"from": [peer]}]});
        let [client, server] = ["192.0.2.7:1", "10.0.0.2:80"].map(|end| end.parse().unwrap());
        let publisher = publisher.map(Arc::<str>::from);
        let connection = Connection::through_edge(client, server, publisher.as_ref());
        let is_allowed = gate_beside("a", spec, &[pod]).allows(&connection);
        assert_eq!(is_allowed, expected, "{named} {running} {publisher:?}");
    }
}

#[test]
fn an_egress_rule_that_names_a_controller_opens_no_backend() {
    let rules = json!([{"to": [{"namespaceSelector": {"matchLabels": {"name": "traefik"}}}]}]);
    let gate = gate("a", json!({"podSelector": {}, "policyTypes": ["Egress"], "egress": rules}));
    assert!(!passes_edge(&gate, "10.0.0.2:1", "10.0.0.3:80"));
}

/// The verdicts if port 80 in the namespace `a` admits Traefik, beside one pod on the other node.
fn gate_for_traefik(namespace: &str, app: &str, address: &str) -> Gate {
    let pod: Arc<Pod> = of(json!({
        "metadata": {"namespace": namespace, "labels": {"app": app}},
        "spec": {"nodeName": "m"},
        "status": {"phase": "Running", "podIP": address},
    }));
    let peer = json!({"namespaceSelector": {}, "podSelector": {"matchLabels": {"app": "traefik"}}});
    let rules = json!([{"from": [peer], "ports": [{"port": 80}]}]);
    let spec = json!({"podSelector": {}, "policyTypes": ["Ingress"], "ingress": rules});
    gate_beside("a", spec, &[pod])
}

#[test]
fn a_tenants_pod_with_a_controllers_labels_does_not_displace_the_proxy() {
    for (namespace, expected) in [("b", true), ("kube-system", false)] {
        let gate = gate_for_traefik(namespace, "traefik", "10.0.1.2");
        assert_eq!(passes_edge(&gate, "192.0.2.7:1", "10.0.0.2:80"), expected, "{namespace}");
    }
}

#[test]
fn only_the_proxy_of_another_node_is_admitted() {
    for (pod, client, server, expected) in [
        ("10.0.1.2", "10.0.1.255:1", "10.0.0.2:80", true),
        ("10.0.1.2", "10.0.1.255:1", "10.0.0.2:81", false),
        ("10.0.1.2", "10.0.1.1:1", "10.0.0.2:80", false),
        ("10.0.1.2", "10.0.1.2:1", "10.0.0.2:80", false),
        ("10.0.1.255", "10.0.1.255:1", "10.0.0.2:80", false),
    ] {
        let connection = Connection::new(client.parse().unwrap(), server.parse().unwrap(), Tcp);
        let gate = gate_for_traefik("b", "web", pod);
        assert_eq!(gate.allows(&connection), expected, "{client} to {server} beside {pod}");
    }
}

#[test]
fn only_the_routes_of_a_remote_pods_namespace_are_marked() {
    for (pod, server, publisher, expected) in [
        ("10.0.1.2", "10.0.1.2:80", Some("a"), true),
        ("10.0.1.2", "10.0.1.2:80", Some("b"), false),
        ("10.0.1.2", "10.0.1.2:80", None, false),
        ("10.0.1.2", "10.0.1.2:81", Some("a"), false),
        ("10.0.1.2", "10.0.0.2:80", Some("a"), false),
        ("10.9.9.2", "10.9.9.2:80", Some("a"), false),
    ] {
        let [client, server] = ["127.0.0.1:1", server].map(|end| end.parse().unwrap());
        let publisher = publisher.map(Arc::<str>::from);
        let connection = Connection::through_edge(client, server, publisher.as_ref());
        let mark = gate_for_traefik("a", "web", pod).mark(&connection);
        assert_eq!(mark.is_some(), expected, "{server} {publisher:?}");
    }
}
