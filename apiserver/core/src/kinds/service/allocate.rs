//! Allocation and release of clusterIPs and node ports by a write of a Service.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ipnet::IpNet;
use objects::fields::{items, items_mut, number, text, text_or};
use objects::validation::FieldError;
use resources::status::Status;
use serde_json::{Value, json};

use super::ServiceNetwork;
use super::cluster_ips::{self, held_addresses};
use super::in_use::InUse;
use crate::clock::Sources;

/// Keys of IPAddresses.
pub const ADDRESS_PREFIX: &str = "/registry/ipaddresses/";
pub const PORT_PREFIX: &str = "/registry/allocations/servicenodeports/";

/// Keys that a write claims and releases.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keys {
    pub claims: Vec<Bytes>,
    pub releases: Vec<Bytes>,
}

/// Chooses addresses and ports and sets them in `new`, which keeps those that it has. `new` is `None`
/// for a deletion.
pub fn plan(
    network: &ServiceNetwork,
    ranges: &[IpNet],
    sources: &dyn Sources,
    in_use: &InUse,
    old: Option<&Value>,
    new: Option<&mut Value>,
) -> Result<Keys, Status> {
    let held: BTreeSet<Bytes> = old.map(keys).unwrap_or_default();
    let wanted = match new {
        None => BTreeSet::new(),
        Some(new) => {
            cluster_ips::fill(ranges, sources, in_use, old, new)?;
            if has_node_ports(new) {
                check_ports(network, in_use, old, new)?;
                fill_ports(network, sources, in_use, new)?;
            }
            keys(new)
        }
    };
    Ok(Keys {
        claims: wanted.difference(&held).cloned().collect(),
        releases: held.difference(&wanted).cloned().collect(),
    })
}

fn service_type(service: &Value) -> &str {
    text_or(service, "spec.type", "ClusterIP")
}

fn has_node_ports(service: &Value) -> bool {
    matches!(service_type(service), "NodePort" | "LoadBalancer")
}

fn allocates_ports(service: &Value) -> bool {
    service_type(service) == "NodePort"
        || service["spec"]["allocateLoadBalancerNodePorts"].as_bool().unwrap_or(true)
}

pub fn held_ports(service: &Value) -> BTreeSet<u16> {
    if !has_node_ports(service) {
        return BTreeSet::new();
    }
    items(service, "spec.ports")
        .iter()
        .map(|port| number(port, "nodePort"))
        .chain([number(service, "spec.healthCheckNodePort")])
        .filter_map(|port| u16::try_from(port).ok().filter(|port| *port > 0))
        .collect()
}

/// The keys that a Service claims.
fn keys(service: &Value) -> BTreeSet<Bytes> {
    let addresses =
        held_addresses(service).into_iter().map(|address| format!("{ADDRESS_PREFIX}{address}"));
    let ports = held_ports(service).into_iter().map(|port| format!("{PORT_PREFIX}{port}"));
    addresses.chain(ports).map(Bytes::from).collect()
}

/// The reason why a Service that has the ports `own` cannot have another.
fn port_fault(
    network: &ServiceNetwork,
    in_use: &InUse,
    own: &BTreeSet<u16>,
    asked: i64,
) -> Option<String> {
    let range = &network.node_ports;
    match u16::try_from(asked) {
        Ok(port) if port == 0 || own.contains(&port) || in_use.dry_run => None,
        Ok(port) if range.contains(&port) => {
            in_use.has_port(port).then(|| "provided port is already allocated".to_owned())
        }
        _ => Some(format!(
            "provided port is not in the valid range. The range of valid ports is {}-{}",
            range.start(),
            range.end()
        )),
    }
}

fn check_ports(
    network: &ServiceNetwork,
    in_use: &InUse,
    old: Option<&Value>,
    new: &Value,
) -> Result<(), Status> {
    let own = old.map(held_ports).unwrap_or_default();
    for (index, port) in items(new, "spec.ports").iter().enumerate() {
        let asked = number(port, "nodePort");
        if let Some(fault) = port_fault(network, in_use, &own, asked) {
            let error = FieldError::invalid(format!("spec.ports[{index}].nodePort"), asked, fault);
            return Err(Status::invalid("", "Service", text(new, "metadata.name"), &[error]));
        }
    }
    let asked = number(new, "spec.healthCheckNodePort");
    port_fault(network, in_use, &own, asked).map_or(Ok(()), |fault| {
        Err(Status::internal(format!(
            "failed to allocate requested HealthCheck NodePort {asked}: {fault}"
        )))
    })
}

fn fill_ports(
    network: &ServiceNetwork,
    sources: &dyn Sources,
    in_use: &InUse,
    new: &mut Value,
) -> Result<(), Status> {
    let mut chosen = held_ports(new);
    let mut pick = || -> Result<i64, Status> {
        let port = network
            .pick_port(sources, |port| in_use.has_port(port) || chosen.contains(&port))
            .ok_or_else(|| {
                Status::internal("failed to allocate a nodePort: range is full".to_owned())
            })?;
        chosen.insert(port);
        Ok(port.into())
    };
    if allocates_ports(new) {
        // As upstream, ports that differ only in protocol share one node port.
        let mut by_number = BTreeMap::new();
        let mut used = BTreeSet::new();
        for port in items(new, "spec.ports").iter().filter(|port| number(port, "nodePort") != 0) {
            by_number.entry(number(port, "port")).or_insert(number(port, "nodePort"));
            used.insert((number(port, "nodePort"), text(port, "protocol").to_owned()));
        }
        for port in items_mut(new, "spec.ports") {
            if number(port, "nodePort") == 0 {
                let shared = by_number.get(&number(port, "port")).copied();
                let shared = shared
                    .filter(|shared| used.insert((*shared, text(port, "protocol").to_owned())));
                let node_port = shared.map_or_else(&mut pick, Ok)?;
                by_number.insert(number(port, "port"), node_port);
                port["nodePort"] = json!(node_port);
            }
        }
    }
    let needs_health_port = service_type(new) == "LoadBalancer"
        && text(new, "spec.externalTrafficPolicy") == "Local"
        && number(new, "spec.healthCheckNodePort") == 0;
    if needs_health_port {
        new["spec"]["healthCheckNodePort"] = json!(pick()?);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::SystemSources;

    fn network() -> ServiceNetwork {
        ServiceNetwork { ranges: "10.96.0.0/24".parse().unwrap(), node_ports: 30000..=30010 }
    }

    fn decide(
        in_use: &InUse,
        old: Option<&Value>,
        mut new: Option<&mut Value>,
    ) -> Result<Keys, Status> {
        if let Some(new) = &mut new {
            new["spec"]["ipFamilies"] = json!(["IPv4"]);
        }
        plan(&network(), &[network().ranges.primary()], &SystemSources::default(), in_use, old, new)
    }

    fn names(keys: &[Bytes]) -> Vec<String> {
        keys.iter().map(|key| String::from_utf8_lossy(key).into_owned()).collect()
    }

    #[test]
    fn a_new_service_claims_an_address() {
        let mut service = json!({"metadata": {"name": "a"}, "spec": {"ports": [{"port": 80}]}});
        let allocation = decide(&InUse::default(), None, Some(&mut service)).unwrap();
        let address = service["spec"]["clusterIP"].as_str().unwrap().to_owned();
        assert_eq!(names(&allocation.claims), [format!("{ADDRESS_PREFIX}{address}")]);
        assert_eq!(service["spec"]["clusterIPs"], json!([address]));
        let freed = decide(&InUse::default(), Some(&service), None).unwrap();
        assert_eq!(freed.releases, allocation.claims);
    }

    #[test]
    fn headless_and_external_services_claim_nothing() {
        for spec in
            [json!({"clusterIP": "None"}), json!({"type": "ExternalName", "externalName": "x.y"})]
        {
            let mut service = json!({"metadata": {"name": "a"}, "spec": spec});
            assert_eq!(decide(&InUse::default(), None, Some(&mut service)), Ok(Keys::default()));
        }
    }

    #[test]
    fn a_taken_or_foreign_address_is_refused() {
        let mut in_use = InUse::default();
        in_use.note(b"/registry/ipaddresses/10.96.0.9");
        for (address, words) in [
            ("10.96.0.9", "provided IP is already allocated"),
            ("10.97.0.9", "the provided network does not match the current range"),
        ] {
            let mut service = json!({"metadata": {"name": "a"}, "spec": {"clusterIP": address}});
            let refused = decide(&in_use, None, Some(&mut service)).unwrap_err();
            assert_eq!(refused.code, 422);
            assert!(refused.message.contains(words), "{}", refused.message);
        }
    }

    #[test]
    fn a_new_type_releases_what_it_has_no_use_for() {
        let mut old = json!({"metadata": {"name": "a"}, "spec": {
            "type": "NodePort", "ports": [{"port": 80}, {"port": 81, "nodePort": 30005}],
        }});
        decide(&InUse::default(), None, Some(&mut old)).unwrap();
        let mut same = old.clone();
        assert_eq!(decide(&InUse::default(), Some(&old), Some(&mut same)), Ok(Keys::default()));
        let mut plain = json!({"metadata": {"name": "a"}, "spec": {
            "type": "ClusterIP", "clusterIP": old["spec"]["clusterIP"], "ports": [{"port": 80}],
        }});
        let allocation = decide(&InUse::default(), Some(&old), Some(&mut plain)).unwrap();
        assert_eq!(allocation.releases.len(), 2);
        let mut external = json!({"metadata": {"name": "a"}, "spec": {
            "type": "ExternalName", "externalName": "x.y",
        }});
        let allocation = decide(&InUse::default(), Some(&old), Some(&mut external)).unwrap();
        assert_eq!(allocation.releases.len(), 3);
    }

    #[test]
    fn a_dry_run_does_not_look_at_what_is_taken() {
        let in_use = InUse::for_dry_run();
        let mut service = json!({"metadata": {"name": "a"}, "spec": {
            "type": "NodePort", "ports": [{"port": 80, "nodePort": 8080}],
        }});
        assert!(decide(&in_use, None, Some(&mut service)).is_ok());
        let mut service = json!({"metadata": {"name": "a"}, "spec": {"clusterIP": "10.97.0.9"}});
        let refused = decide(&in_use, None, Some(&mut service)).unwrap_err();
        assert!(refused.message.contains("The range of valid IPs is 10.96.0.0/24"), "{refused}");
    }

    #[test]
    fn node_ports_are_checked_and_shared_between_protocols() {
        let mut in_use = InUse::default();
        in_use.note(b"/registry/allocations/servicenodeports/30001");
        let mut service = json!({"metadata": {"name": "a"}, "spec": {"type": "NodePort", "ports": [
            {"port": 53, "protocol": "TCP"}, {"port": 53, "protocol": "UDP"}, {"port": 80},
        ]}});
        let allocation = decide(&in_use, None, Some(&mut service)).unwrap();
        assert_eq!(allocation.claims.len(), 3);
        let port = |index: usize| service["spec"]["ports"][index]["nodePort"].as_i64().unwrap();
        assert!(port(0) == port(1) && port(0) != port(2));
        for (asked, words) in [(30001, "already allocated"), (80, "30000-30010")] {
            let mut service = json!({"metadata": {"name": "a"}, "spec": {
                "type": "NodePort", "ports": [{"port": 80, "nodePort": asked}],
            }});
            let refused = decide(&in_use, None, Some(&mut service)).unwrap_err();
            assert!(refused.message.contains(words), "{}", refused.message);
            service["spec"] = json!({"type": "LoadBalancer", "healthCheckNodePort": asked});
            let refused = decide(&in_use, None, Some(&mut service)).unwrap_err();
            assert!(refused.message.contains(words), "{}", refused.message);
            assert!(decide(&in_use, Some(&service.clone()), Some(&mut service)).is_ok());
        }
    }
}
