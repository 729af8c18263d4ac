//! The address of the cluster's own node.
//!
//! A closed cluster listens on loopback, which no pod can use as its node's address. With root the node takes the address
//! of the pods' bridge, as a node of kind has one of Docker's. Without root that bridge is not in the host's network, where
//! pods with `hostNetwork` run, so the node keeps the host's address and the pods' connections are relayed from there.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;

use kubelet_lite::node::host::HostState;
use local::address::advertised_address;
use run_process::host::rootless;
use run_process::host::watch::{self, Addressing, HostWatch};
use settings::cluster::Settings;

use crate::traces::PodNetwork;

/// The watch over the node's address, and the means to move it to the bridge.
#[derive(Clone)]
pub struct NodeAddress {
    pub host: HostWatch,
    /// `None` unless the node is to have the address of its bridge.
    mover: Option<tokio::sync::watch::Sender<HostState>>,
}

impl NodeAddress {
    pub fn start(options: &Settings, runtime_dir: &Path) -> Self {
        let is_closed = options.only_address().is_some_and(|address| address.is_loopback());
        let is_chosen = options.advertise_address.is_some();
        if !is_closed || is_chosen || options.is_simulated() {
            let host = watch::start(options.node_address(), addressing(options));
            return Self { host, mover: None };
        }
        if rootless::is_entered() {
            let address = advertised_address(Ipv4Addr::UNSPECIFIED.into());
            return Self { host: watch::start(address, Addressing::Alone), mover: None };
        }
        // The bridge of the last start, so that the certificates stay. A first start chooses it later.
        let kept = PodNetwork::read(runtime_dir).ok().flatten();
        let bridge = kept.map(|network| network::ipam::gateway(network.pod_cidr).into());
        let address = bridge.unwrap_or(options.bind_address());
        let mover = tokio::sync::watch::Sender::new(HostState { address, time_jumps: 0 });
        Self { host: watch::follow(mover.clone(), Addressing::Fixed), mover: Some(mover) }
    }

    pub fn get(&self) -> IpAddr {
        self.host.borrow().address
    }

    /// To be called once the node has its network, and before its kubelet starts.
    pub fn settle(&self) {
        if let Some(mover) = &self.mover
            && let Some(bridge) = network::reach::gateways().first()
        {
            mover.send_if_modified(|host| std::mem::replace(&mut host.address, *bridge) != *bridge);
        }
    }
}

fn addressing(options: &Settings) -> Addressing {
    if options.advertise_address.is_some() || !options.bind_address().is_unspecified() {
        Addressing::Fixed
    } else if options.host.is_server {
        Addressing::WithOthers
    } else {
        Addressing::Alone
    }
}
