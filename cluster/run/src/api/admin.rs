//! The client with which a process itself changes its cluster.

use client::Connector;
use objects::Identity;

/// A client with all rights, which counts as a component.
pub fn admin(connector: &Connector) -> kube::Client {
    connector(Identity::new("system:apiserver", &["system:masters"]))
}
