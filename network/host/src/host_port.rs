//! Host ports: ports of the node that are forwarded to a pod (`hostPort`, `hostIP`, `protocol`).
//!
//! Rules are made of the numbers and addresses parsed here, never of a user's text.

use std::fmt;
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};

use crate::Error;

/// A port of the node, and the pod's port that it leads to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostPort {
    pub protocol: Protocol,
    /// The node's address that has the port; `None` for all of them.
    pub host_ip: Option<Ipv4Addr>,
    pub host_port: u16,
    pub container_port: u16,
}

/// Discriminants are the numbers in IP headers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Protocol {
    Tcp = 6,
    Udp = 17,
    Sctp = 132,
}

/// The host ports of one pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodPorts {
    pub address: Ipv4Addr,
    pub ports: Vec<HostPort>,
}

impl HostPort {
    /// Parses the fields of a container's port. An empty protocol is TCP; an empty `hostIP` or
    /// 0.0.0.0 is every address of the node.
    pub fn parse(
        host_ip: &str,
        host_port: i32,
        container_port: i32,
        protocol: &str,
    ) -> Result<Self, Error> {
        let invalid = |field, value: &dyn fmt::Display| Error::InvalidHostPort {
            field,
            value: value.to_string(),
        };
        let number = |field, port: i32| match u16::try_from(port) {
            Ok(port) if port > 0 => Ok(port),
            _ => Err(invalid(field, &port)),
        };
        let address = match host_ip {
            "" => None,
            text => Some(text.parse().map_err(|_| invalid("hostIP", &text))?),
        };
        Ok(Self {
            protocol: match protocol {
                "" | "TCP" => Protocol::Tcp,
                "UDP" => Protocol::Udp,
                "SCTP" => Protocol::Sctp,
                other => return Err(invalid("protocol", &other)),
            },
            host_ip: address.filter(|address: &Ipv4Addr| !address.is_unspecified()),
            host_port: number("hostPort", host_port)?,
            container_port: number("containerPort", container_port)?,
        })
    }

    /// True if the host cannot have both. An address in `cluster` is a node's own, and has its own ports.
    fn conflicts(&self, other: &Self, cluster: Ipv4Net) -> bool {
        let shares_address = match (self.host_ip, other.host_ip) {
            (Some(one), None) | (None, Some(one)) => !cluster.contains(&one),
            (own, theirs) => own == theirs,
        };
        self.protocol == other.protocol && self.host_port == other.host_port && shares_address
    }
}

impl Protocol {
    /// The name in a rule.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::Sctp => "sctp",
        }
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(address) = self.host_ip {
            write!(f, "{address}:")?;
        }
        write!(f, "{}/{}", self.host_port, self.protocol.keyword())
    }
}

/// Fails if another pod has one of these ports.
pub(crate) fn check_free<'a>(
    others: impl IntoIterator<Item = &'a PodPorts>,
    wanted: &PodPorts,
    cluster: Ipv4Net,
) -> Result<(), Error> {
    let mut taken = others.into_iter().flat_map(|pod| &pod.ports);
    match taken.find(|port| wanted.ports.iter().any(|other| other.conflicts(port, cluster))) {
        Some(port) => Err(Error::HostPortTaken { port: *port }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn port(ip: &str, number: i32, protocol: &str) -> HostPort {
        HostPort::parse(ip, number, 80, protocol).expect("a valid port")
    }

    #[test]
    fn empty_fields_are_tcp_on_all_addresses() {
        for (ip, protocol, text) in [
            ("", "", "8080/tcp"),
            ("0.0.0.0", "TCP", "8080/tcp"),
            ("192.0.2.1", "UDP", "192.0.2.1:8080/udp"),
            ("127.0.0.1", "SCTP", "127.0.0.1:8080/sctp"),
        ] {
            assert_eq!(port(ip, 8080, protocol).to_string(), text);
        }
    }

    #[test]
    fn other_text_is_refused_by_field() {
        for (ip, host, container, protocol, field) in [
            ("::1", 1, 1, "TCP", "hostIP \"::1\""),
            ("10.0.0.1 accept", 1, 1, "TCP", "hostIP \"10.0.0.1 accept\""),
            ("", 0, 1, "TCP", "hostPort \"0\""),
            ("", 65536, 1, "TCP", "hostPort \"65536\""),
            ("", 1, -1, "TCP", "containerPort \"-1\""),
            ("", 1, 1, "tcp; flush ruleset", "protocol \"tcp; flush ruleset\""),
        ] {
            let error = HostPort::parse(ip, host, container, protocol).unwrap_err().to_string();
            assert!(error.starts_with(field), "{error}");
        }
    }

    #[test]
    fn a_port_belongs_to_one_pod() {
        let pod = |port| PodPorts { address: Ipv4Addr::new(10, 244, 0, 5), ports: vec![port] };
        let held = [pod(port("", 80, "TCP")), pod(port("192.0.2.1", 90, "TCP"))];
        for (wanted, taken) in [
            (port("", 80, "TCP"), Some("hostPort 80/tcp is taken by another pod of this node")),
            (
                port("192.0.2.2", 80, "TCP"),
                Some("hostPort 80/tcp is taken by another pod of this node"),
            ),
            (
                port("", 90, "TCP"),
                Some("hostPort 192.0.2.1:90/tcp is taken by another pod of this node"),
            ),
            (port("192.0.2.2", 90, "TCP"), None),
            (port("10.244.1.1", 80, "TCP"), None),
            (port("", 80, "UDP"), None),
            (port("", 81, "TCP"), None),
        ] {
            let checked = check_free(&held, &pod(wanted), crate::cidr::DEFAULT_CLUSTER_CIDR);
            let refusal = checked.err().map(|error| error.to_string());
            assert_eq!(refusal.as_deref(), taken, "{wanted}");
        }
    }
}
