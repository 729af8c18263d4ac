//! Further nodes of one process, which share its bridge and its rules.
//!
//! Each has a range of pod addresses, whose first address is the node's own and lies on the bridge. Its pods are
//! behind host routes. On the bridge the kernel would redirect them to other nodes' pods, around the rules.

use std::collections::BTreeMap;
use std::path::Path;

use ipnet::{IpNet, Ipv4Net};
use nix::errno::Errno;
use nix::libc::RTM_DELADDR;

use crate::link::Netlink;
use crate::netlink::tolerate;
use crate::{Error, Names, PodSettings, interfaces, ipam};

/// Makes `wanted`, by their names, the neighbours of the node whose runtime has `directory`. Idempotent.
pub fn set(
    names: &Names,
    directory: &Path,
    wanted: BTreeMap<String, Ipv4Net>,
) -> Result<(), Error> {
    let former = PodSettings::read(directory).neighbours;
    if former.is_empty() && wanted.is_empty() {
        return Ok(());
    }
    let netlink = Netlink::open()?;
    let bridge = netlink.index(&names.bridge())?;
    let own = |range: &Ipv4Net| IpNet::new_assert(ipam::gateway(*range).into(), range.prefix_len());
    for range in former.values().filter(|range| !wanted.values().any(|kept| kept == *range)) {
        let deleted = netlink.0.execute(interfaces::message(RTM_DELADDR, 0, bridge, own(range)));
        tolerate(&[Errno::EADDRNOTAVAIL], deleted)
            .map_err(Error::io("delete address", own(range).to_string()))?;
    }
    for range in wanted.values() {
        netlink.address(bridge, own(range))?;
    }
    PodSettings::update(directory, |settings| settings.neighbours = wanted)
}
