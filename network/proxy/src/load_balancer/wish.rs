//! The address that a Service asks for, and the Services with which it may share one.

use std::net::IpAddr;
use std::sync::Arc;

use crate::model::{Family, protocol};
use crate::views::Service;

/// Annotations with requested addresses, separated by commas.
const REQUESTS: [&str; 6] = [
    "metallb.io/loadBalancerIPs",
    "metallb.universe.tf/loadBalancerIPs",
    "kube-vip.io/loadbalancerIPs",
    "lbipam.cilium.io/ips",
    "io.cilium/lb-ipam-ips",
    "purelb.io/addresses",
];
/// Annotations with a key that Services with one address have in common.
const SHARING_KEYS: [&str; 4] = [
    "metallb.io/allow-shared-ip",
    "metallb.universe.tf/allow-shared-ip",
    "lbipam.cilium.io/sharing-key",
    "purelb.io/allow-shared-ip",
];

/// A Service's need of an address in one family.
pub struct Wish<'a> {
    pub service: &'a Arc<Service>,
    pub family: Family,
    /// With the field or annotation that names it.
    pub requested: Option<(IpAddr, &'static str)>,
    pub key: Option<&'a str>,
}

impl<'a> Wish<'a> {
    /// The wishes of a Service, and the refusals of its requests. A request that is not understood leaves
    /// no wish, so that the Service never gets another address in its place.
    pub fn of(service: &'a Arc<Service>) -> (Vec<Self>, Vec<String>) {
        let requests = match requests(service) {
            Ok(requests) => requests,
            Err(refusal) => return (vec![], vec![refusal]),
        };
        let has = |family: Family| service.spec.ip_families.iter().any(|it| &**it == name(family));
        let foreign = requests.iter().filter(|(ip, _)| !has(Family::of(*ip)));
        let refusals: Vec<_> = foreign
            .map(|(ip, source)| {
                format!("{source} has {ip}, whose family is not in spec.ipFamilies")
            })
            .collect();
        if !requests.is_empty() && refusals.len() == requests.len() {
            return (vec![], refusals);
        }
        let key = SHARING_KEYS.into_iter().find_map(|name| annotation(service, name));
        let wish = |family: Family| {
            let requested = requests.iter().copied().find(|(ip, _)| Family::of(*ip) == family);
            Self { service, family, requested, key }
        };
        (Family::ALL.into_iter().filter(|family| has(*family)).map(wish).collect(), refusals)
    }

    pub fn accepts(&self, address: IpAddr) -> bool {
        Family::of(address) == self.family && self.requested.is_none_or(|(ip, _)| ip == address)
    }

    /// The reason why this Service cannot have the address of `holder` too.
    pub fn obstacle(&self, holder: &Wish<'_>) -> Option<String> {
        let is_meant = match (self.key, holder.key) {
            (Some(one), Some(two)) => one == two,
            _ => self.requested.is_some() && holder.requested.is_some(),
        };
        if !is_meant {
            return Some(format!("to share it, give both the same annotation {}", SHARING_KEYS[0]));
        }
        let (one, two) = (&self.service.spec, &holder.service.spec);
        for port in &one.ports {
            let wanted = (port.port, protocol(&port.protocol));
            if two.ports.iter().any(|it| (it.port, protocol(&it.protocol)) == wanted) {
                return Some(format!("both have the port {}; change one", port.port));
            }
        }
        // One node gets all traffic of an address, and under this policy it needs pods of both.
        let has_same_pods = one.selector == two.selector
            && self.service.metadata.namespace == holder.service.metadata.namespace;
        (one.is_external_traffic_local() && two.is_external_traffic_local() && !has_same_pods).then(
            || "with externalTrafficPolicy Local in both, they need the same selector".to_owned(),
        )
    }
}

pub fn name(family: Family) -> &'static str {
    family.either("IPv4", "IPv6")
}

/// A blank one counts as missing.
fn annotation<'a>(service: &'a Service, name: &str) -> Option<&'a str> {
    crate::objects::annotation(service, name).map(str::trim).filter(|value| !value.is_empty())
}

/// At most one for each family.
fn requests(service: &Service) -> Result<Vec<(IpAddr, &'static str)>, String> {
    let annotated = REQUESTS.map(|name| (name, annotation(service, name).unwrap_or_default()));
    let field = ("spec.loadBalancerIP", service.spec.load_balancer_ip.trim());
    let mut requests: Vec<(IpAddr, &'static str)> = vec![];
    for (source, list) in [field].into_iter().chain(annotated).filter(|(_, it)| !it.is_empty()) {
        for item in list.split(',').map(str::trim) {
            let ip: IpAddr =
                item.parse().map_err(|_| format!("{source} has {item:?}, which is no address"))?;
            match requests.iter().copied().find(|(other, _)| other.is_ipv4() == ip.is_ipv4()) {
                None => requests.push((ip, source)),
                Some((other, _)) if other == ip => {}
                Some((other, first)) => {
                    return Err(format!("{first} has {other} and {source} has {ip}; keep one"));
                }
            }
        }
    }
    Ok(requests)
}
