//! The address at which a cluster is offered, and the words that tell its user what other machines reach.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;

use local::choice::Places;
use local::service::unit::Service;

use super::Settings;
use super::node_flags::{PublishedPort, published_port};
use crate::{Record, Role, key};

/// The start of the note that [`Record::exposure`] returns.
pub const EXPOSURE: &str = "other machines reach";
const OPEN: &str = "--bind-address 0.0.0.0";

impl Record {
    /// The value of `--bind-address`, or its default for these settings.
    pub fn bind_address(&self) -> IpAddr {
        if let Some(given) = self.values.get(key!("bind-address")).and_then(|ip| ip.parse().ok()) {
            return given;
        }
        // The machine's process decides for an isolated node, whose network nobody else reaches.
        let is_open =
            self.role != Role::Up || network::isolation::is_inside() || self.expects_other_hosts();
        if is_open { Ipv4Addr::UNSPECIFIED.into() } else { Ipv4Addr::LOCALHOST.into() }
    }

    /// True if a setting has no use but for other hosts. With isolated nodes, it may mean the other nodes.
    fn expects_other_hosts(&self) -> bool {
        let is_loopback = |item: &String| item.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
        !self.values.has(key!("isolated"))
            && self.values.entries().any(|(key, _, items)| {
                key.declaration().is_some_and(|setting| setting.is_for_other_hosts)
                    && self.values.has(key)
                    && !self.values.is_implied(key)
                    && !items.iter().any(is_loopback)
            })
    }

    /// The one address that governs every way into a cluster of `up`. `None` for all addresses, and for a server, whose
    /// `--bind-address` leaves the workloads alone as in k3s and kubeadm.
    pub fn only_address(&self) -> Option<IpAddr> {
        Some(self.bind_address())
            .filter(|address| self.role == Role::Up && !address.is_unspecified())
    }

    /// The note on what other machines reach of the cluster of `up` in `data_dir`.
    pub fn exposure(&self, data_dir: &Path) -> String {
        let reached = self.reached();
        if !self.bind_address().is_loopback() {
            return format!("{EXPOSURE} {reached}; --bind-address 127.0.0.1 closes the cluster");
        }
        format!("{EXPOSURE} {reached}; {}", self.opening_advice(data_dir))
    }

    /// Names the command that opens the cluster of `up` in `data_dir` at all addresses.
    pub fn opening_advice(&self, data_dir: &Path) -> String {
        if let Some(service) = Service::of_directory(data_dir) {
            return format!(
                "`{} {OPEN}` with its other flags opens it",
                service.command("install")
            );
        }
        match Places::of_user().and_then(|places| places.at(data_dir)) {
            Ok(cluster) if !self.is_temporary() => {
                format!("`{} -- {OPEN}` opens it", cluster.set_command())
            }
            Ok(_) | Err(_) => format!("{OPEN} opens it"),
        }
    }

    /// True for a node port under its own number, which its Service opens at the cluster's address.
    fn is_of_service(&self, port: &PublishedPort) -> bool {
        let is_node_port =
            |all: Settings| all.api.service_node_port_range.contains(&port.node_port);
        port.host_port == port.node_port
            && !self.values.has(key!("isolated"))
            && self.settings().is_ok_and(is_node_port)
    }

    fn reached(&self) -> String {
        let values = &self.values;
        let is_open = !self.bind_address().is_loopback();
        let mut open = Vec::new();
        if is_open && values.has(key!("isolated")) {
            open.push("the API".to_owned());
            open.extend(values.has(key!("ingress")).then(|| "the Ingress".to_owned()));
            open.extend(values.has(key!("gateway")).then(|| "the Gateways".to_owned()));
        } else if is_open {
            open.push("the control plane and the ports of applications".to_owned());
        } else if !values.has(key!("isolated")) {
            for key in [key!("controller-manager-bind-address"), key!("scheduler-bind-address")] {
                let address = values.get(key).and_then(|ip| ip.parse::<IpAddr>().ok());
                let is_named = address.is_some_and(|address| !address.is_loopback());
                open.extend(is_named.then(|| format!("the port of --{key}")));
            }
        }
        let published = values.clone().take(key!("publish")).unwrap_or_default();
        for port in published.iter().flat_map(|text| published_port(text)) {
            let address = port.address.filter(|_| !self.is_of_service(&port));
            if address.map_or(is_open, |own| !own.is_loopback()) {
                open.push(format!("port {}", port.host_port));
            }
        }
        if open.is_empty() { "nothing of the cluster".to_owned() } else { open.join(", ") }
    }
}

impl Settings {
    /// The address of the listeners.
    pub fn bind_address(&self) -> IpAddr {
        self.bind_address.unwrap_or_else(|| self.record.bind_address())
    }

    /// As [`Record::only_address`].
    pub fn only_address(&self) -> Option<IpAddr> {
        self.record.only_address()
    }
}

#[cfg(test)]
mod tests {
    use local::command_line::CommandLine;

    use super::*;

    fn record(line: &str) -> Record {
        Record::unresolved(&CommandLine::from(line).0, Path::new("/")).expect(line)
    }

    #[test]
    fn up_stays_on_loopback_until_a_setting_asks_for_other_hosts() {
        for (line, address, is_only) in [
            ("up", "127.0.0.1", true),
            ("up --ingress --tls-san=a.example --load-balancer-on-nodes", "127.0.0.1", true),
            ("up --bind-address=0.0.0.0", "0.0.0.0", false),
            ("up --bind-address=192.0.2.1", "192.0.2.1", true),
            ("up --ingress --acme=a@b.example", "0.0.0.0", false),
            ("up --ingress --acme=a@b.example --bind-address=127.0.0.1", "127.0.0.1", true),
            ("up --advertise-address=192.0.2.1", "0.0.0.0", false),
            ("up --advertise-address=127.0.0.1", "127.0.0.1", true),
            ("up --load-balancer-pool=192.0.2.64/28", "0.0.0.0", false),
            ("up --expose-store-metrics", "0.0.0.0", false),
            ("up --expose-store-metrics=false", "127.0.0.1", true),
            ("up --isolated --load-balancer-pool=192.0.2.64/28", "127.0.0.1", true),
            ("server", "0.0.0.0", false),
            ("server --bind-address=192.0.2.1", "192.0.2.1", false),
        ] {
            let record = record(line);
            assert_eq!(record.bind_address().to_string(), address, "{line}");
            assert_eq!(record.only_address().is_some(), is_only, "{line}");
        }
    }

    #[test]
    fn the_note_names_what_is_not_on_loopback() {
        for (line, expected) in [
            ("up --ingress --publish=1:2", "nothing of the cluster"),
            ("up --publish=1:2 --publish=0.0.0.0:3:4", "port 3"),
            ("up --publish=0.0.0.0:30080:30080", "nothing of the cluster"),
            ("up --scheduler-bind-address=::", "the port of --scheduler-bind-address"),
            ("up --bind-address=::", "the control plane and the ports of applications"),
            (
                "up --isolated --bind-address=0.0.0.0 --ingress --publish=127.0.0.1:1:2",
                "the API, the Ingress",
            ),
        ] {
            assert_eq!(record(line).reached(), expected);
        }
    }
}
