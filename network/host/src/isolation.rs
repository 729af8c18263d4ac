//! The addresses that isolated nodes see, and the mark of their processes.
//!
//! All clusters have the same ones, except for the nodes' network of a cluster with an [`crate::uplink`].

use std::net::Ipv4Addr;
use std::sync::OnceLock;

use ipnet::Ipv4Net;

/// The usual network of the nodes. Its first address is their gateway.
pub const NODES: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(172, 30, 255, 0), 24);
/// Stands for the machine.
pub const MACHINE: Ipv4Addr = Ipv4Addr::new(172, 30, 254, 1);
/// The names of the machine, with those of Docker, Podman, k3d and minikube.
pub const MACHINE_NAMES: [&str; 5] = [
    "host.coracle.internal",
    "host.docker.internal",
    "host.containers.internal",
    "host.k3d.internal",
    "host.minikube.internal",
];
/// Stand for the machine's name servers, in their order.
pub const RESOLVERS: [Ipv4Addr; 3] = [
    Ipv4Addr::new(172, 30, 254, 53),
    Ipv4Addr::new(172, 30, 254, 54),
    Ipv4Addr::new(172, 30, 254, 55),
];

/// The EndpointSlice of `kube-system` with the address of a standby Ingress, while that serves names below `localhost`.
pub const STANDBY_SLICE: &str = "coracle-standby-ingress";

/// Set for the processes of an isolated node: to [`ROOTLESS`] in a user namespace, or else to `root`.
pub const VARIABLE: &str = "CORACLE_ISOLATED_NODE";
pub const ROOTLESS: &str = "rootless";

/// Set for the processes of a node that reach the machine at another address than [`MACHINE`].
pub const MACHINE_VARIABLE: &str = "CORACLE_MACHINE_ADDRESS";

/// The address at which this process's node reaches the machine.
pub fn machine() -> Ipv4Addr {
    std::env::var(MACHINE_VARIABLE).ok().and_then(|text| text.parse().ok()).unwrap_or(MACHINE)
}

/// Set for the processes of a node, to [`nodes`].
pub const NODES_VARIABLE: &str = "CORACLE_NODE_NETWORK";

static CHOSEN_NODES: OnceLock<Ipv4Net> = OnceLock::new();

/// Sets the nodes' network for the rest of the machine's process, which has one switch.
pub fn set_nodes(network: Ipv4Net) {
    CHOSEN_NODES.get_or_init(|| network);
}

/// The network of the nodes that this process keeps, or of the node that it runs in.
pub fn nodes() -> Ipv4Net {
    let inherited = || std::env::var(NODES_VARIABLE).ok()?.parse().ok();
    CHOSEN_NODES.get().copied().or_else(inherited).unwrap_or(NODES)
}

/// The first and the last address for load balancers. Guides to MetalLB take those from 200.
pub fn load_balancer_pool() -> (Ipv4Addr, Ipv4Addr) {
    let start = nodes().network().to_bits();
    (Ipv4Addr::from_bits(start + 64), Ipv4Addr::from_bits(start + 191))
}

/// The address of the node with this number, which counts from 1.
pub fn address(number: u32) -> Ipv4Addr {
    address_in(nodes(), number)
}

/// As [`address`], for another process than the machine's.
pub fn address_in(nodes: Ipv4Net, number: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(nodes.network().to_bits() + 1 + number)
}

/// True in a process of a node that has namespaces of its own: an isolated one, or a further one of plain `up`.
pub fn is_inside() -> bool {
    std::env::var_os(VARIABLE).is_some()
}

/// The name of the isolated node that this process belongs to.
pub fn node_name() -> Option<String> {
    let name = || nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned();
    is_inside().then(name)
}

/// True if this process's node is root only in a user namespace.
pub fn is_rootless() -> bool {
    crate::node_netns::is_separate() || std::env::var_os(VARIABLE).is_some_and(|it| it == ROOTLESS)
}
