//! Allocation of clusterIPs and node ports.
//!
//! Every address and port in use is a key of its own, claimed in the transaction that writes the
//! Service and released in the one that stops using it or deletes it. So no two Services share one
//! and none leaks after a crash. The key of an address is that of its IPAddress object, so one made
//! by hand keeps Services from the address.

mod address;
mod allocate;
mod cluster_ips;
mod hooks;
mod in_use;
mod network;
mod ranges;

pub use address::{NETWORKING, ip_address};
pub use cluster_ips::held_addresses;
pub use hooks::ServiceHooks;
pub use in_use::Holdings;
pub use network::ServiceNetwork;
pub use ranges::{BadRanges, ServiceRanges};
