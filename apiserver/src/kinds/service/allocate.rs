//! Allocation and release of clusterIPs and node ports by a write of a Service.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use api::resource::fields::{items, items_mut, number, text};
use api::status::Status;
use api::validation::FieldError;
use bytes::Bytes;
use serde_json::{Value, json};

use super::ServiceNetwork;
use crate::clock::Sources;

/// Keys of IPAddresses.
pub const ADDRESS_PREFIX: &str = "/registry/ipaddresses/";
const PORT_PREFIX: &str = "/registry/allocations/servicenodeports/";

/// Keys that a write claims and releases.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keys {
    pub claims: Vec<Bytes>,
    pub releases: Vec<Bytes>,
}

/// Addresses and ports of other Services, as far as known before the transaction.
#[derive(Clone, Debug, Default)]
pub struct InUse {
    pub addresses: BTreeSet<Ipv4Addr>,
    pub ports: BTreeSet<u16>,
    /// True if nothing will be stored. As upstream, a dry run then accepts what is taken, and node
    /// ports outside of their range.
    pub dry_run: bool,
}

impl InUse {
    /// Adds a claim that a transaction found taken.
    pub fn note(&mut self, key: &[u8]) {
        let Ok(key) = std::str::from_utf8(key) else { return };
        if let Some(address) = key.strip_prefix(ADDRESS_PREFIX) {
            self.addresses.extend(address.parse::<Ipv4Addr>());
        } else if let Some(port) = key.strip_prefix(PORT_PREFIX) {
            self.ports.extend(port.parse::<u16>());
        }
    }

    /// Adds a clusterIP; `None` and the empty string are no address.
    pub fn note_address(&mut self, address: &str) {
        self.addresses.extend(address.parse::<Ipv4Addr>());
    }

    /// Adds the address and ports of a stored Service.
    pub fn note_service(&mut self, service: &Value) {
        self.addresses.extend(held_address(service));
        self.ports.extend(held_ports(service));
    }
}

/// Chooses addresses and ports and sets them in `new`, which keeps those that it has. `new` is `None`
/// for a deletion.
pub fn plan(
    network: &ServiceNetwork,
    sources: &dyn Sources,
    in_use: &InUse,
    old: Option<&Value>,
    new: Option<&mut Value>,
) -> Result<Keys, Status> {
    let held: BTreeSet<Bytes> = old.map(keys).unwrap_or_default();
    let wanted = match new {
        None => BTreeSet::new(),
        Some(new) => {
            fill_address(network, sources, in_use, old, new)?;
            fill_ports(network, sources, in_use, old, new)?;
            keys(new)
        }
    };
    Ok(Keys {
        claims: wanted.difference(&held).cloned().collect(),
        releases: held.difference(&wanted).cloned().collect(),
    })
}

fn service_type(service: &Value) -> &str {
    match text(service, "spec.type") {
        "" => "ClusterIP",
        named => named,
    }
}

fn has_node_ports(service: &Value) -> bool {
    matches!(service_type(service), "NodePort" | "LoadBalancer")
}

fn allocates_ports(service: &Value) -> bool {
    service_type(service) == "NodePort"
        || service["spec"]["allocateLoadBalancerNodePorts"].as_bool().unwrap_or(true)
}

fn held_address(service: &Value) -> Option<Ipv4Addr> {
    if service_type(service) == "ExternalName" {
        return None;
    }
    text(service, "spec.clusterIP").parse().ok()
}

fn held_ports(service: &Value) -> BTreeSet<u16> {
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
    let address = held_address(service).map(|address| format!("{ADDRESS_PREFIX}{address}"));
    let ports = held_ports(service).into_iter().map(|port| format!("{PORT_PREFIX}{port}"));
    address.into_iter().chain(ports).map(Bytes::from).collect()
}

fn protocol(port: &Value) -> &str {
    match text(port, "protocol") {
        "" => "TCP",
        named => named,
    }
}

fn fill_address(
    network: &ServiceNetwork,
    sources: &dyn Sources,
    in_use: &InUse,
    old: Option<&Value>,
    new: &mut Value,
) -> Result<(), Status> {
    if service_type(new) == "ExternalName" {
        return Ok(());
    }
    match text(new, "spec.clusterIP") {
        "None" => {}
        "" => {
            let is_taken = |address| in_use.addresses.contains(&address);
            let chosen = network.pick_address(sources, is_taken).ok_or_else(|| {
                Status::internal("failed to allocate a serviceIP: range is full".to_owned())
            })?;
            let chosen = chosen.to_string();
            new["spec"]["clusterIPs"] = json!([chosen]);
            new["spec"]["clusterIP"] = json!(chosen);
        }
        given if old.is_some_and(|old| text(old, "spec.clusterIP") == given) => {}
        given => check_address(network, in_use, new, given)?,
    }
    Ok(())
}

fn check_address(
    network: &ServiceNetwork,
    in_use: &InUse,
    service: &Value,
    given: &str,
) -> Result<(), Status> {
    let fault = match given.parse::<Ipv4Addr>() {
        Err(_) => "must be a valid IPv4 address".to_owned(),
        // Upstream's two texts for one fault.
        Ok(address) if !network.contains(address) && in_use.dry_run => format!(
            "failed to allocate IP {given}: the provided IP ({given}) is not in the valid range. The range of valid IPs is {}",
            network.cidr
        ),
        Ok(address) if !network.contains(address) => format!(
            "failed to allocate IP {given}: the provided network does not match the current range"
        ),
        Ok(address) if in_use.addresses.contains(&address) => {
            format!("failed to allocate IP {given}: provided IP is already allocated")
        }
        Ok(_) => return Ok(()),
    };
    let error = FieldError::invalid("spec.clusterIPs", json!([given]), fault);
    Err(Status::invalid("", "Service", text(service, "metadata.name"), &[error]))
}

fn fill_ports(
    network: &ServiceNetwork,
    sources: &dyn Sources,
    in_use: &InUse,
    old: Option<&Value>,
    new: &mut Value,
) -> Result<(), Status> {
    if !has_node_ports(new) {
        return Ok(());
    }
    let own = old.map(held_ports).unwrap_or_default();
    let mut chosen: BTreeSet<u16> = BTreeSet::new();
    let name = text(new, "metadata.name").to_owned();
    for (index, port) in items(new, "spec.ports").iter().enumerate() {
        let asked = number(port, "nodePort");
        if asked == 0 {
            continue;
        }
        let path = format!("spec.ports[{index}].nodePort");
        let in_range = |port: &u16| in_use.dry_run || network.node_ports.contains(port);
        let fault = match u16::try_from(asked).ok().filter(in_range) {
            None => format!(
                "provided port is not in the valid range. The range of valid ports is {}-{}",
                network.node_ports.start(),
                network.node_ports.end()
            ),
            Some(port) if !own.contains(&port) && in_use.ports.contains(&port) => {
                "provided port is already allocated".to_owned()
            }
            Some(port) => {
                chosen.insert(port);
                continue;
            }
        };
        return Err(Status::invalid(
            "",
            "Service",
            &name,
            &[FieldError::invalid(path, asked, fault)],
        ));
    }
    let pick = |chosen: &mut BTreeSet<u16>| -> Result<u16, Status> {
        let port = network
            .pick_port(sources, |port| in_use.ports.contains(&port) || chosen.contains(&port))
            .ok_or_else(|| {
                Status::internal("failed to allocate a nodePort: range is full".to_owned())
            })?;
        chosen.insert(port);
        Ok(port)
    };
    if allocates_ports(new) {
        // As upstream, ports that differ only in protocol share one node port.
        let mut by_number: Vec<(i64, String, u16)> = Vec::new();
        for port in items_mut(new, "spec.ports") {
            if number(port, "nodePort") != 0 {
                continue;
            }
            let (number_, protocol_) = (number(port, "port"), protocol(port).to_owned());
            let shared = by_number
                .iter()
                .find(|(known, other, _)| *known == number_ && *other != protocol_)
                .map(|(_, _, node_port)| *node_port);
            let node_port = match shared {
                Some(node_port) => node_port,
                None => pick(&mut chosen)?,
            };
            port["nodePort"] = json!(node_port);
            by_number.push((number_, protocol_, node_port));
        }
    }
    let needs_health_port = service_type(new) == "LoadBalancer"
        && text(new, "spec.externalTrafficPolicy") == "Local"
        && number(new, "spec.healthCheckNodePort") == 0;
    if needs_health_port {
        new["spec"]["healthCheckNodePort"] = json!(pick(&mut chosen)?);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::SystemSources;

    fn network() -> ServiceNetwork {
        ServiceNetwork { cidr: "10.96.0.0/24".parse().unwrap(), node_ports: 30000..=30010 }
    }

    fn decide(
        in_use: &InUse,
        old: Option<&Value>,
        new: Option<&mut Value>,
    ) -> Result<Keys, Status> {
        plan(&network(), &SystemSources, in_use, old, new)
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
            ("ten", "must be a valid IPv4 address"),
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
        let in_use = InUse { dry_run: true, ..InUse::default() };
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
        in_use.ports.insert(30001);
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
        }
    }
}
