//! The built-in DNS servers, which policies see as pods.
//!
//! They count as pods of kube-system with the label `k8s-app=kube-dns` and the ports `dns` and `dns-tcp` at
//! 53, whichever port they really have. Their addresses are those of nodes, so a rule that selects them
//! opens their sockets and nothing else at these addresses.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use base::order::CollectOrdered;
use client::Cache;
use client::cache::Config as Selectors;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use network::Protocol;
use serde::{Deserialize, Serialize};

use super::rules::Port;
use super::views;
use crate::model::protocol;
use crate::objects::{addresses, label, port_number};
use crate::views::EndpointSlice;

pub const NAMESPACE: &str = "kube-system";
const NAME: &str = "kube-dns";
const PORT: i32 = 53;
pub const PORTS: [(&str, Protocol); 2] = [("dns", Protocol::Udp), ("dns-tcp", Protocol::Tcp)];

/// The sockets of the servers, each for UDP and TCP. Empty while pods serve DNS.
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
pub struct Dns(pub BTreeSet<SocketAddr>);

pub fn label_of_server(key: &str) -> Option<&'static str> {
    (key == "k8s-app").then_some(NAME)
}

impl Dns {
    /// Selectors of the EndpointSlice that the servers write.
    pub fn selectors() -> Selectors {
        Selectors::fields(&format!("metadata.namespace={NAMESPACE},metadata.name={NAME}"))
    }

    pub fn read(slices: &Cache<EndpointSlice>) -> Self {
        let sockets = slices.find(NAMESPACE, NAME).and_then(|slice| {
            label(&*slice, "endpointslice.kubernetes.io/managed-by")
                .filter(|manager| *manager == "coracle-dns")?;
            let port = port_number(slice.ports.iter().find(|one| &*one.name == "dns")?.port)?;
            let all: Vec<IpAddr> =
                addresses(slice.endpoints.iter().flat_map(|one| one.addresses.iter()));
            Some(all.into_iter().map(|ip| SocketAddr::new(ip, port)).collect_set())
        });
        Self(sockets.unwrap_or_default())
    }

    /// With the node's own server, which the proxy puts in their place.
    pub fn with(mut self, own: Option<SocketAddr>) -> Self {
        let own = own.filter(|_| !self.0.is_empty());
        self.0.extend(own);
        self
    }

    /// The sockets that the `ports` of a rule mean, at the addresses that it is for.
    pub fn ports(&self, ports: &[views::Port], is_for: impl Fn(IpAddr) -> bool) -> Vec<Port> {
        let sockets = self.0.iter().copied().filter(|one| is_for(one.ip())).collect_set();
        let meant = PORTS.into_iter().filter(|(name, wanted)| {
            !sockets.is_empty()
                && (ports.is_empty() || ports.iter().any(|port| means(port, name, *wanted)))
        });
        meant.map(|(_, wanted)| Port::Named(wanted, sockets.clone())).collect()
    }
}

fn means(port: &views::Port, name: &str, wanted: Protocol) -> bool {
    protocol(&port.protocol) == wanted
        && match &port.port {
            None => true,
            Some(IntOrString::String(given)) => given == name,
            Some(IntOrString::Int(first)) => (*first..=port.end_port.max(*first)).contains(&PORT),
        }
}
