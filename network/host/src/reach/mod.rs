//! The one address at which a cluster of `up` is offered beyond its own pods.
//!
//! Without a limit, a node opens its ports at all addresses of the host. With one, sockets and translations use
//! [`addresses`], and with root a `guard` drops what other machines route to pods and cluster IPs. A limit on loopback
//! *closes* the cluster, whose pods then need another way to the node's sockets ([`open_to_pods`]).
//!
//! The limit holds for the whole process, like the namespace of [`crate::node_netns`].

mod guard;
mod limit;

pub(crate) use guard::release;
pub use guard::{guard_cluster_ips, is_guarded};
pub use limit::{
    PodAccess, Pods, address, addresses, attach, gateways, host_ips, host_ports, is_closed,
    limit_to, open_to_pods,
};
