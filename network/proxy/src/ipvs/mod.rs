//! The mode `ipvs`: a virtual server for each frontend, its address on `kube-ipvs0`.
//!
//! Masquerading and source ranges come from the nftables table, where kube-proxy uses iptables and ipset.

mod control;
mod servers;

pub use servers::{LINK, Servers, is_in_use, load_module, remove};
