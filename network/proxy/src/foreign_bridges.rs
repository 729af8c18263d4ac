//! The pods of another program's CNI plug-in, which may share a bridge.
//!
//! The node routes all packets of the built-in network, so they meet the rules of Services and policies. Frames that
//! only cross a bridge meet them only through the module br_netfilter.

use network::Names;

use crate::{Error, program};

const FILTERS_IPV4: &str = "bridge/bridge-nf-call-iptables";
const FILTERS_IPV6: &str = "bridge/bridge-nf-call-ip6tables";

/// True if packets between two pods of this node may pass the rules by.
pub fn may_bypass_rules(names: &Names) -> bool {
    !network::link::has_built_in_network(names) && program::sysctl(FILTERS_IPV4) != Some(1)
}

/// Shows bridged packets to the rules, unless the node has the built-in network.
pub fn filter(names: &Names) -> Result<(), Error> {
    if network::link::has_built_in_network(names) {
        return Ok(());
    }
    program::require_module("br_netfilter", FILTERS_IPV4)?;
    program::set_sysctl(FILTERS_IPV4, 1)?;
    program::set_sysctl(FILTERS_IPV6, 1)
}
