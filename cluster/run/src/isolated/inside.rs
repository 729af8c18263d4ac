//! The view of a process in an isolated node.

use std::path::Path;

pub use network::isolation::is_inside;

/// Set for the first node, to the URL of the API on the machine.
pub(super) const API_VARIABLE: &str = "CORACLE_ISOLATED_API";

/// Exists once the node is to stop as a host does that goes down.
pub(super) const HALTING: &str = "/run/coracle-halting";

pub fn is_halting() -> bool {
    is_inside() && Path::new(HALTING).exists()
}

/// The URL for the administrator's kubeconfig, if this is the first node.
pub fn api_url() -> Option<String> {
    std::env::var(API_VARIABLE).ok()
}

/// True in the first node. It has the cluster's data directory, whose lock and records are the machine's process's.
pub fn is_first() -> bool {
    api_url().is_some()
}

/// The directory that has the kubelet's files, the runtime's and the control socket, on an isolated node of any role.
pub fn node_directory() -> Option<&'static Path> {
    is_inside().then(|| Path::new(local::isolated::KUBELET))
}
