//! From a Service and its endpoints to frontends and routes.

use std::collections::{BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use client::ObjectKey;
use ipnet::IpNet;
use network::Protocol;

use super::relayed::{is_relayed, relayed};
use super::{Endpoint, Exposure, Family, Frontend, Policy, Route, ServicePort};
use crate::config::Config;
use crate::load_balancer::Reach;
use crate::load_balancer::kept::kept_sockets;
use crate::objects::{addresses, port_number};
use crate::views::{Port, Service, ServiceSpec};

const DEFAULT_AFFINITY_SECONDS: u32 = 10_800;
/// Bound on what one Service becomes in one family. Each port has a frontend for each of the Service's addresses, which
/// costs [`FRONTEND_COST`] and one for each endpoint and source range. Later ports are not served, and the Service gets
/// the event `TooLarge`.
const MAX_COST: usize = 500_000;
const FRONTEND_COST: usize = 8;

/// Everything that a node serves for one Service.
#[derive(Debug, Default)]
pub struct Plan {
    pub routes: Vec<(Frontend, Route)>,
    pub health_check: Option<HealthCheck>,
    /// The first port that is over [`MAX_COST`]. Neither it nor later ones are served in that family.
    pub cut_at: Option<i32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HealthCheck {
    pub port: u16,
    pub local_endpoints: usize,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct HostAddresses {
    /// The internal addresses in the host's Node.
    pub of_node: Vec<IpAddr>,
    /// Those of its interfaces, such as a public one or a VPN's.
    pub all: Vec<IpAddr>,
    /// True if the node's rules are in a network apart from the host's.
    pub is_rootless: bool,
    pub other_nodes: OtherNodes,
    /// The host's name servers and HTTP proxies. No external IP takes one. A load balancer may, since its address is
    /// the administrator's choice, and people run their name server behind one.
    pub needed: Vec<IpAddr>,
}

/// The addresses of the cluster's other nodes, and of the host's routers.
#[derive(Debug, Default, PartialEq, Eq)]
pub enum OtherNodes {
    /// Nodes have not been listed yet, so any address may be one of theirs.
    #[default]
    Unknown,
    At(std::collections::BTreeSet<IpAddr>),
}

impl OtherNodes {
    pub fn may_have(&self, address: IpAddr) -> bool {
        match self {
            Self::Unknown => true,
            Self::At(addresses) => addresses.contains(&address),
        }
    }
}

impl HostAddresses {
    /// True if `route` names an address that has to stay with another machine.
    fn is_elsewhere(&self, route: &Route, address: IpAddr) -> bool {
        let is_needed = route.exposure == Exposure::ExternalIp && self.needed.contains(&address);
        is_needed || route.has_chosen_address() && self.other_nodes.may_have(address)
    }

    /// True if the built-in proxy listens there. On its own host it has the port at all addresses of the family.
    fn is_kept(&self, kept: &[SocketAddr], frontend: &Frontend, route: &Route) -> bool {
        let address = frontend.address;
        let is_here = |socket: &SocketAddr| {
            self.of_node.contains(&socket.ip())
                && socket.port() == address.port()
                && socket.is_ipv4() == address.is_ipv4()
        };
        route.exposure == Exposure::LoadBalancer
            && frontend.protocol == Protocol::Tcp
            && (kept.contains(&address) || route.port.is_implied && kept.iter().any(is_here))
    }

    fn serves_at_all_addresses(&self, service: &Service) -> bool {
        let listed = service.status.load_balancer.ingress.iter();
        let mut listed = listed.filter_map(|one| one.ip.parse::<IpAddr>().ok());
        Reach::of(service) == Reach::AllAddresses && listed.any(|ip| self.of_node.contains(&ip))
    }

    /// A load balancer on this node may be served at the host's other addresses too, as k3s's host ports are.
    fn implied(&self, service: &Service, named: &[(Exposure, IpAddr)]) -> Vec<IpAddr> {
        let is_here = self.serves_at_all_addresses(service);
        let is_implied = |ip: &IpAddr| is_here && named.iter().all(|(_, own)| own != ip);
        self.all.iter().copied().filter(is_implied).collect()
    }
}

impl Plan {
    /// Empty for headless and ExternalName Services, which exist in DNS only.
    pub fn of(service: &Service, endpoints: &[Endpoint]) -> Self {
        let other_nodes = OtherNodes::At(Default::default());
        Self::on_host(service, endpoints, &HostAddresses { other_nodes, ..Default::default() })
    }

    /// As [`Self::of`], with the frontends that only this host has.
    pub fn on_host(service: &Service, endpoints: &[Endpoint], host: &HostAddresses) -> Self {
        let (spec, key) = (&service.spec, ObjectKey::of(service));
        let mut external = external_addresses(service);
        let implied = host.implied(service, &external);
        external.extend(implied.iter().map(|ip| (Exposure::LoadBalancer, *ip)));
        let has_relays = host.serves_at_all_addresses(service);
        let mut by_port = HashMap::<&str, Vec<&Endpoint>>::new();
        for endpoint in endpoints {
            by_port.entry(&endpoint.port_name).or_default().push(endpoint);
        }
        let (mut routes, mut cut_at) = (vec![], None);
        for cluster_ip in addresses::<IpAddr>(&spec.cluster_ips) {
            let (family, mut cost) = (Family::of(cluster_ip), 0_usize);
            let frontends = 2 + external.iter().filter(|(_, ip)| Family::of(*ip) == family).count();
            for entry in &spec.ports {
                let endpoints = by_port.get(&*entry.name).map_or(&[][..], Vec::as_slice);
                let own = endpoints.iter().filter(|one| Family::of(one.address.ip()) == family);
                let each = FRONTEND_COST + own.count() + spec.load_balancer_source_ranges.len();
                cost = cost.saturating_add(each.saturating_mul(frontends));
                if cost > MAX_COST {
                    cut_at = cut_at.or(Some(entry.port));
                    break;
                }
                let port = service_port(&key, spec, entry, family, endpoints);
                let port = Arc::new(ServicePort {
                    is_on_nodes: crate::load_balancer::is_on_nodes(service),
                    ..port
                });
                let mut add = |exposure, address, number| {
                    let Some(number) = port_number(number) else { return };
                    let policy = policy(spec, exposure);
                    let mut route = Route { exposure, policy, port: port.clone() };
                    if exposure == Exposure::LoadBalancer && implied.contains(&address) {
                        Arc::make_mut(&mut route.port).is_implied = true;
                    } else if host.is_elsewhere(&route, address) {
                        Arc::make_mut(&mut route.port).is_of_other_node = true;
                    }
                    routes.push((Frontend::new(address, number, protocol(&entry.protocol)), route));
                };
                add(Exposure::ClusterIp, cluster_ip, entry.port);
                add(Exposure::NodePort, family.unspecified(), entry.node_port);
                for (exposure, ip) in external.iter().filter(|(_, ip)| Family::of(*ip) == family) {
                    add(*exposure, *ip, entry.port);
                }
                if has_relays && let Some(number) = port_number(entry.port) {
                    let exposure = Exposure::LoadBalancer;
                    let route = Route { exposure, policy: policy(spec, exposure), port };
                    let frontend = Frontend::new(cluster_ip, number, protocol(&entry.protocol));
                    routes.extend(relayed(host, frontend, route));
                }
            }
        }
        let kept = kept_sockets(service);
        routes.retain(|(frontend, route)| !host.is_kept(&kept, frontend, route));
        let health_check = port_number(spec.health_check_node_port)
            .map(|port| HealthCheck { port, local_endpoints: local_pods(endpoints) });
        Self { routes, health_check, cut_at }
    }

    /// Removes what a copy of a cluster leaves to its original.
    pub fn confine(&mut self, config: &Config) {
        if config.shares_node_ports {
            self.health_check = None;
            self.routes.retain(|(frontend, route)| !is_relayed(frontend, route));
        }
        if let Some(own) = &config.external_addresses {
            self.retain_external(|address| own.overlaps(IpNet::from(address)));
        }
    }

    /// Removes the frontends at all external addresses that `is_served` rejects.
    pub fn retain_external(&mut self, is_served: impl Fn(IpAddr) -> bool) {
        self.routes.retain(|(frontend, route)| {
            matches!(route.exposure, Exposure::ClusterIp | Exposure::NodePort)
                || is_served(frontend.address.ip())
        });
    }
}

/// The protocol of a port of any kind of object.
pub fn protocol(name: &Option<Box<str>>) -> Protocol {
    match name.as_deref().unwrap_or_default() {
        "UDP" => Protocol::Udp,
        "SCTP" => Protocol::Sctp,
        _ => Protocol::Tcp,
    }
}

fn policy(spec: &ServiceSpec, exposure: Exposure) -> Policy {
    let is_internal = exposure == Exposure::ClusterIp;
    let policy =
        if is_internal { &spec.internal_traffic_policy } else { &spec.external_traffic_policy };
    if &**policy == "Local" { Policy::Local } else { Policy::Cluster }
}

fn external_addresses(service: &Service) -> Vec<(Exposure, IpAddr)> {
    let balanced = (service.status.load_balancer.ingress.iter())
        .filter(|ingress| &*ingress.ip_mode != "Proxy")
        .filter_map(|ingress| Some((Exposure::LoadBalancer, ingress.ip.parse().ok()?)));
    let external = addresses::<IpAddr>(&service.spec.external_ips).into_iter();
    let all = external.map(|ip| (Exposure::ExternalIp, ip)).chain(balanced);
    // A status may hold any address, and the unspecified one would pass for a node port.
    all.filter(|(_, ip)| !ip.is_unspecified() && !ip.is_loopback() && !ip.is_multicast()).collect()
}

fn service_port(
    service: &ObjectKey,
    spec: &ServiceSpec,
    port: &Port,
    family: Family,
    endpoints: &[&Endpoint],
) -> ServicePort {
    let name = &*port.name;
    let endpoints: Vec<_> = endpoints
        .iter()
        .copied()
        .filter(|one| one.protocol == protocol(&port.protocol))
        .filter(|one| Family::of(one.address.ip()) == family)
        .collect();
    let timeout = spec.session_affinity_config.client_ip.timeout_seconds;
    let timeout = timeout.and_then(|seconds| u32::try_from(seconds).ok());
    let ranges: Vec<IpNet> = addresses(&spec.load_balancer_source_ranges);
    ServicePort {
        name: if name.is_empty() { service.to_string() } else { format!("{service}:{name}") },
        is_on_nodes: false,
        is_of_other_node: false,
        is_implied: false,
        cluster: Endpoint::choose(&endpoints, Policy::Cluster),
        local: Endpoint::choose(&endpoints, Policy::Local),
        affinity: (&*spec.session_affinity == "ClientIP")
            .then_some(timeout.unwrap_or(DEFAULT_AFFINITY_SECONDS)),
        source_ranges: (!ranges.is_empty())
            .then(|| IpNet::aggregate(&family.ranges(&ranges).collect())),
    }
}

/// A pod counts once, whatever its ports and families.
fn local_pods(endpoints: &[Endpoint]) -> usize {
    let ready = endpoints.iter().filter(|one| one.local && one.ready).map(|one| one.address.ip());
    let (v4, v6): (BTreeSet<_>, BTreeSet<_>) = ready.partition(IpAddr::is_ipv4);
    v4.len().max(v6.len())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn no_node_has_a_rule_for_a_socket_of_the_built_in_proxy() {
        let conditions = json!([
            {"type": "coracle.io/AddressesOfNodes", "reason": "AllAddresses"},
            {"type": "coracle.io/PortsOfBuiltInProxy", "message": "192.0.2.1:80"},
        ]);
        let service = crate::objects::of(json!({
            "metadata": {},
            "spec": {"clusterIPs": ["10.96.0.5"], "ports": [{"port": 80}, {"port": 53}]},
            "status": {"conditions": conditions, "loadBalancer": {"ingress": [{"ip": "192.0.2.1"}, {"ip": "192.0.2.2"}]}},
        }));
        for (node, is_agent) in [([192, 0, 2, 1], false), ([192, 0, 2, 2], true)] {
            let all = vec![[203, 0, 113, 1].into()];
            let host = HostAddresses { of_node: vec![node.into()], all, ..Default::default() };
            let routes = Plan::on_host(&service, &[], &host).routes;
            let has = |socket: &str| routes.iter().any(|(to, _)| to.address.to_string() == socket);
            assert!(!has("192.0.2.1:80") && has("192.0.2.1:53") && has("192.0.2.2:80"));
            assert_eq!(has("203.0.113.1:80"), is_agent);
        }
    }

    #[test]
    fn ports_times_addresses_are_bounded() {
        let ips: Vec<_> = (0..998).map(|at| format!("192.0.{}.{}", at / 256, at % 256)).collect();
        let ports: Vec<_> = (1..=1000).map(|port| json!({"port": port})).collect();
        let spec = json!({"clusterIPs": ["10.96.0.5"], "externalIPs": ips, "ports": ports});
        let service = crate::objects::of(json!({"metadata": {}, "spec": spec, "status": {}}));
        let plan = Plan::of(&service, &[]);
        assert_eq!((plan.routes.len(), plan.cut_at), (62 * 999, Some(63)));
    }

    #[test]
    fn a_balancer_on_this_node_has_all_addresses_of_the_host_only_on_request() {
        let own = IpAddr::from([192, 0, 2, 1]);
        let host = HostAddresses {
            of_node: vec![own],
            all: vec![own, [203, 0, 113, 1].into()],
            ..HostAddresses::default()
        };
        for (condition, reason, address, expected) in [
            ("coracle.io/AddressesOfNodes", "AllAddresses", "192.0.2.1", "203.0.113.1:80/tcp"),
            ("coracle.io/AddressesOfNodes", "AllAddresses", "192.0.2.2", ""),
            ("coracle.io/AddressesOfNodes", "Allocated", "192.0.2.1", ""),
            ("coracle.io/AddressFromPool", "Allocated", "192.0.2.1", ""),
        ] {
            let spec = json!({"clusterIPs": ["10.96.0.5"], "ports": [{"port": 80}]});
            let status = json!({
                "loadBalancer": {"ingress": [{"ip": address}]},
                "conditions": [{"type": condition, "reason": reason}],
            });
            let service =
                crate::objects::of(json!({"metadata": {}, "spec": spec, "status": status}));
            let routes = Plan::on_host(&service, &[], &host).routes;
            let implied = routes.iter().filter(|(_, route)| route.port.is_implied);
            assert_eq!(implied.map(|(to, _)| to.to_string()).collect::<String>(), expected);
        }
    }

    #[test]
    fn an_external_address_may_be_another_nodes_until_the_nodes_are_known() {
        let spec = json!({
            "clusterIPs": ["10.96.0.5"],
            "externalIPs": ["192.0.2.2", "192.0.2.9"],
            "ports": [{"port": 80}],
        });
        let service = crate::objects::of(json!({"metadata": {}, "spec": spec, "status": {}}));
        let known = OtherNodes::At([[192, 0, 2, 2].into()].into());
        for (other_nodes, expected) in
            [(OtherNodes::Unknown, "192.0.2.2 192.0.2.9"), (known, "192.0.2.2")]
        {
            let host = HostAddresses { other_nodes, ..HostAddresses::default() };
            let routes = Plan::on_host(&service, &[], &host).routes;
            let foreign = routes.iter().filter(|(_, route)| route.port.is_of_other_node);
            let found: Vec<String> = foreign.map(|(to, _)| to.address.ip().to_string()).collect();
            assert_eq!(found.join(" "), expected);
        }
    }

    #[test]
    fn only_a_load_balancer_takes_the_address_of_a_name_server() {
        let spec = json!({
            "clusterIPs": ["10.96.0.5"],
            "externalIPs": ["192.0.2.1", "192.0.2.9"],
            "ports": [{"port": 53}],
        });
        let status = json!({"loadBalancer": {"ingress": [{"ip": "192.0.2.2"}]}});
        let service = crate::objects::of(json!({"metadata": {}, "spec": spec, "status": status}));
        let host = HostAddresses {
            other_nodes: OtherNodes::At(Default::default()),
            needed: vec![[192, 0, 2, 1].into(), [192, 0, 2, 2].into()],
            ..HostAddresses::default()
        };
        let routes = Plan::on_host(&service, &[], &host).routes;
        let spared = routes.iter().filter(|(_, route)| route.port.is_of_other_node);
        assert_eq!(spared.map(|(to, _)| to.to_string()).collect::<String>(), "192.0.2.1:53/tcp");
    }

    #[test]
    fn a_copy_serves_only_the_external_addresses_of_its_own_pool() {
        let spec = json!({
            "clusterIPs": ["10.96.0.5"],
            "externalIPs": ["192.0.2.1"],
            "ports": [{"port": 80, "nodePort": 30080}],
        });
        let ingress = json!([{"ip": "192.0.2.2"}, {"ip": "192.0.2.3"}]);
        let status = json!({"loadBalancer": {"ingress": ingress}});
        let service = crate::objects::of(json!({"metadata": {}, "spec": spec, "status": status}));
        let mut plan = Plan::of(&service, &[]);
        plan.confine(&Config::default());
        assert_eq!(plan.routes.len(), 5);
        plan.confine(&Config { external_addresses: "192.0.2.3".parse().ok(), ..Config::default() });
        let served: Vec<String> = plan.routes.iter().map(|(to, _)| to.to_string()).collect();
        assert_eq!(served, ["10.96.0.5:80/tcp", "node port 30080/tcp", "192.0.2.3:80/tcp"]);
    }

    #[test]
    fn every_address_of_every_family_is_a_frontend() {
        let mut service = json!({
            "metadata": {"namespace": "n", "name": "s"},
            "spec": {
                "clusterIPs": ["10.96.0.5", "fd00::5"],
                "externalIPs": ["192.0.2.1"],
                "externalTrafficPolicy": "Local",
                "healthCheckNodePort": 32000,
                "ports": [{"name": "http", "port": 80, "nodePort": 30080}],
            },
            "status": {"loadBalancer": {"ingress": [
                {"ip": "192.0.2.2"}, {"ip": "192.0.2.3", "ipMode": "Proxy"}, {"ip": "0.0.0.0"},
            ]}},
        });
        let endpoints = [("http", "10.0.0.1:1"), ("other", "10.0.0.1:2"), ("http", "[fd01::1]:1")]
            .map(|(name, address)| Endpoint::on_node(name, address.parse().unwrap()));
        let plan = Plan::of(&crate::objects::of(service.clone()), &endpoints);
        let line =
            |(to, by): &(Frontend, Route)| format!("{to} {:?} {:?}", by.policy, by.port.local);
        assert_eq!(
            plan.routes.iter().map(line).collect::<Vec<_>>(),
            [
                "10.96.0.5:80/tcp Cluster [10.0.0.1:1]",
                "node port 30080/tcp Local [10.0.0.1:1]",
                "192.0.2.1:80/tcp Local [10.0.0.1:1]",
                "192.0.2.2:80/tcp Local [10.0.0.1:1]",
                "[fd00::5]:80/tcp Cluster [[fd01::1]:1]",
                "node port 30080/tcp Local [[fd01::1]:1]",
            ]
        );
        assert_eq!(plan.health_check, Some(HealthCheck { port: 32000, local_endpoints: 1 }));
        service["spec"]["clusterIPs"] = json!(["None"]);
        assert!(Plan::of(&crate::objects::of(service), &endpoints).routes.is_empty());
    }
}
