//! The address at which the machine reaches Ingresses, and the standby Ingress of kind's clusters.
//!
//! kind's guide expects an Ingress to be served at an address of its own, with nothing installed. Most of kind's users
//! install a controller instead, which needs ports 80 and 443 of the node and of the machine. So the standby has those
//! ports at the nodes' gateway.

use std::net::{IpAddr, Ipv4Addr};

use anyhow::Context;
use network::isolation::address;
use network::node_netns;
use proxy::Published;
use proxy::edge::{HTTP, HTTPS, NodePort};
use proxy::load_balancer::SUBSTITUTE_OFFSETS;
use run_process::supervisor::Stage;
use settings::cluster::Settings;
use settings::key;

use super::{Fleet, NodeNetwork};

/// The standby's ports on the first node.
const STANDBY_HTTP: u16 = 10280;
const STANDBY_HTTPS: u16 = 10281;
pub(crate) const STANDBY_PORTS: [NodePort; 2] = [
    NodePort { usual: HTTP, bound: STANDBY_HTTP },
    NodePort { usual: HTTPS, bound: STANDBY_HTTPS },
];

impl Fleet {
    /// Comes before the start of the first node, whose flags it completes.
    pub fn prepare_ingress(&mut self, stage: &Stage, network: &NodeNetwork) -> anyhow::Result<()> {
        let options = &self.plan.options;
        let flags = &mut self.plan.ingress_ports;
        // The machine's address comes first, where scripts look for it. Pods use the last.
        let mut addresses: Vec<IpAddr> = Vec::new();
        if has_standby(options) {
            // A URL with the machine's substitute for a port works in pods too.
            let substitutes = SUBSTITUTE_OFFSETS.into_iter().filter(|_| !network.is_routed());
            for offset in substitutes.chain([0]) {
                relay(stage, HTTP + offset, STANDBY_HTTP)?;
                relay(stage, HTTPS + offset, STANDBY_HTTPS)?;
            }
            flags.extend([
                format!("--{}", key!("ingress")),
                format!("--{}", key!("ingress-standby")),
                key!("ingress-http-port").flag(STANDBY_HTTP),
                key!("ingress-https-port").flag(STANDBY_HTTPS),
            ]);
            let first_of = |block: Ipv4Addr| IpAddr::V4(Ipv4Addr::from_bits(block.to_bits() + 1));
            addresses.extend(network.loopback().map(first_of));
            addresses.push(address(0).into());
        } else if options.services.ingress && !network.is_routed() {
            let bound = options.bind_address();
            addresses.push(if bound.is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { bound });
            addresses.push(address(1).into());
        }
        flags.extend(addresses.iter().map(|one| key!("ingress-status-address").flag(one)));
        Ok(())
    }
}

/// True for a cluster of kind that has chosen nothing else for its network.
pub(crate) fn has_standby(options: &Settings) -> bool {
    let services = &options.services;
    options.isolation.isolated_if_new
        && !services.no_standby_ingress
        && !services.has_edge()
        && options.network.cni().is_none()
        && services.load_balancer_pool.is_none()
        && !services.load_balancer_on_nodes
}

fn relay(stage: &Stage, port: u16, node_port: u16) -> anyhow::Result<()> {
    let listener = node_netns::listen((address(0), port).into())
        .with_context(|| format!("cannot listen on port {port} of the nodes' gateway"))?;
    let socket = Published::of_listener(listener.into_std()?.into());
    let serving = socket.serve_on_link((address(1), node_port).into());
    stage.vital("published-port", |stop| stop.run_until_cancelled_owned(serving));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::choice::tests::options;

    #[test]
    fn only_a_plain_cluster_of_kind_has_a_standby() {
        for (line, expected) in [
            ("--isolated-if-new --publish=80:80", true),
            ("--isolated", false),
            ("--isolated-if-new --no-standby-ingress", false),
            ("--isolated-if-new --ingress", false),
            ("--isolated-if-new --cni-conf-dir", false),
        ] {
            assert_eq!(has_standby(&options(line)), expected, "{line}");
        }
    }
}
