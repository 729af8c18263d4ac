//! The meaning of a name in the cluster's zone, and the names of an address.

use std::net::IpAddr;
use std::sync::Arc;

use client::ObjectKey;

use super::Cluster;
use super::object::{Endpoint, Named, Port, Service};
use super::options::{Options, Pods};
use crate::wire::Name;

pub enum Node<'a> {
    /// A name without records of its own, such as `svc`.
    Empty,
    Alias(Name),
    /// Addresses, and the labels of their Service (`web.shop.svc`).
    Targets(Vec<Target>, &'a str),
}

pub struct Target {
    pub address: IpAddr,
    pub port: Option<u16>,
    /// Label of an endpoint under its Service.
    pub host: Option<String>,
}

/// The labels in front of a Service's name.
#[derive(Clone, Copy)]
enum Selection<'a> {
    All,
    Host(&'a str),
    Port { name: &'a str, protocol: &'a str },
}

pub struct Lookup {
    pub options: Options,
    pub cluster: Arc<Cluster>,
}

impl Lookup {
    /// The node of the lower-case labels in front of the zone, if it exists.
    pub fn find<'a>(&self, labels: &'a str) -> Option<Node<'a>> {
        let mut parts = labels.rsplitn(4, '.');
        let kind = parts.next().filter(|kind| matches!(*kind, "" | "svc" | "pod"))?;
        let Some(namespace) = parts.next() else { return Some(Node::Empty) };
        if !self.exposes(namespace) {
            return None;
        }
        match (kind, parts.next(), parts.next()) {
            (_, None, _) => self.cluster.namespaces.find("", namespace).map(|_| Node::Empty),
            ("pod", Some(dashed), None) => self.pod(namespace, dashed).map(single),
            ("svc", Some(name), front) => {
                let service = self.cluster.services.find(namespace, name)?;
                let own = &labels[front.map_or(0, |front| front.len() + 1)..];
                self.service(&service, Selection::of(front), own)
            }
            _ => None,
        }
    }

    /// Labels of the Service with this address, or else of the endpoints.
    pub fn names(&self, address: IpAddr) -> Vec<String> {
        if let Some(service) = self
            .cluster
            .services_by_address
            .get(&address)
            .iter()
            .find(|one| self.exposes(one.namespace()))
        {
            return vec![format!("{}.{}.svc", service.name(), service.namespace())];
        }
        let mut names = Vec::new();
        for slice in self
            .cluster
            .slices_by_address
            .get(&address)
            .iter()
            .filter(|one| self.exposes(one.namespace()))
        {
            for (_, endpoint) in slice.ready_endpoints().filter(|(own, _)| *own == address) {
                let host = self.host(address, endpoint);
                names.push(format!("{host}.{}.{}.svc", slice.service(), slice.namespace()));
            }
        }
        names.sort();
        names.dedup();
        names
    }

    fn exposes(&self, namespace: &str) -> bool {
        let exposed = &self.options.namespaces;
        exposed.is_empty() || exposed.iter().any(|name| name == namespace)
    }

    fn pod(&self, namespace: &str, dashed: &str) -> Option<IpAddr> {
        let address =
            [".", ":"].iter().find_map(|separator| dashed.replace('-', separator).parse().ok())?;
        let exists = match self.options.pods {
            Pods::Disabled => false,
            Pods::Insecure => self.cluster.namespaces.find("", namespace).is_some(),
            Pods::Verified => {
                self.cluster.pods().get(&address).iter().any(|pod| pod.namespace() == namespace)
            }
        };
        exists.then_some(address)
    }

    fn service<'a>(
        &self,
        service: &Service,
        selection: Selection<'_>,
        labels: &'a str,
    ) -> Option<Node<'a>> {
        if let Some(name) = service.external_name() {
            let node = name.parse().map(single).or_else(|_| name.parse().map(Node::Alias));
            return node.ok().filter(|_| matches!(selection, Selection::All));
        }
        let mut targets = Vec::new();
        let mut addresses = service.addresses().peekable();
        if addresses.peek().is_none() || matches!(selection, Selection::Host(_)) {
            targets = self.endpoints(service, selection);
        } else if !self.options.ignore_empty_service
            || !self.endpoints(service, Selection::All).is_empty()
        {
            let ports = selection.ports(&service.spec.ports);
            for address in addresses {
                targets.extend(ports.iter().map(|&port| Target { address, port, host: None }));
            }
        }
        (!targets.is_empty()).then_some(Node::Targets(targets, labels))
    }

    fn endpoints(&self, service: &Service, selection: Selection<'_>) -> Vec<Target> {
        let mut targets = Vec::new();
        for slice in self.cluster.slices_by_service.get(&ObjectKey::of(service)) {
            let ports = selection.ports(&slice.ports);
            for (address, endpoint) in slice.ready_endpoints() {
                let host = self.host(address, endpoint);
                if !matches!(selection, Selection::Host(wanted) if wanted != host) {
                    targets.extend(ports.iter().map(|&port| Target {
                        address,
                        port,
                        host: Some(host.clone()),
                    }));
                }
            }
        }
        targets
    }

    fn host(&self, address: IpAddr, endpoint: &Endpoint) -> String {
        let pod = endpoint.target_ref.as_ref().filter(|_| self.options.endpoint_pod_names);
        let name = endpoint.hostname.as_deref().or_else(|| pod?.name.as_deref());
        name.map_or_else(|| address.to_string().replace(['.', ':'], "-"), str::to_owned)
    }
}

fn single<'a>(address: IpAddr) -> Node<'a> {
    Node::Targets(vec![Target { address, port: None, host: None }], "")
}

impl<'a> Selection<'a> {
    fn of(front: Option<&'a str>) -> Self {
        let Some(front) = front else { return Self::All };
        let bare = |label: &'a str| label.strip_prefix('_').unwrap_or(label);
        match front.split_once('.') {
            Some((name, protocol)) => Self::Port { name: bare(name), protocol: bare(protocol) },
            None => Self::Host(front),
        }
    }

    /// The selected ports. A Service without any still has addresses, which one `None` stands for.
    fn ports(self, ports: &[Port]) -> Vec<Option<u16>> {
        let number = |port: &Port| port.port?.try_into().ok();
        match self {
            Self::Port { name, protocol } => {
                let is_selected = |port: &&Port| {
                    port.name.as_deref() == Some(name)
                        && port.protocol.as_deref().unwrap_or("TCP").eq_ignore_ascii_case(protocol)
                };
                ports.iter().filter(is_selected).map(number).collect()
            }
            Self::All | Self::Host(_) if ports.is_empty() => vec![None],
            Self::All | Self::Host(_) => ports.iter().map(number).collect(),
        }
    }
}
