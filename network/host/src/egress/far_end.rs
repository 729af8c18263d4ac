//! The network namespace of the link's far end, in which every address is local.
//!
//! | packet | way |
//! |---|---|
//! | from the node | to the sockets here |
//! | from a socket that is bound to the link | to the node, since such a socket ignores the routes of other links |
//! | the kernel's own answer: a reset, an echo reply or an ICMP error | to loopback |
//!
//! Of those answers the process passes on only the resets, and not that of a SYN, whose fate the outer handshake
//! decides. Routing rules could tell the packets apart as well, but small kernels have no policy routing.

use std::fs::File;
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use nix::libc;

use super::packet::MAC;
use crate::link::{self, LOOPBACK, Netlink, UP};
use crate::netlink::{CREATE, EXCLUSIVE, Message};
use crate::node_netns::EGRESS;
use crate::{Error, nat, netns, route};

/// The far end of the link.
pub(super) const LINK: &str = "egress1";
/// No packet comes from it. The loose `rp_filter` drops everything on a link without an address.
const ADDRESS: Ipv4Addr = Ipv4Addr::new(169, 254, 254, 254);

/// Settings below `net/ipv4` without which egress still works, for `/proc/sys` may be read-only.
const TUNING: [(&str, &str); 3] = [
    // A socket in TIME_WAIT would answer the SYN of a pod that uses its port again, and delay the connection.
    ("tcp_max_tw_buckets", "0"),
    ("icmp_echo_ignore_all", "1"),
    // The errors that nobody reads would count against a rate that older kernels share with the host.
    ("icmp_ratemask", "0"),
];

/// Creates the namespace, in place of one that an earlier process has left.
///
/// It has a name so that it outlives the process. Otherwise the node's default route would vanish with the link, and
/// pods would get errors during a restart instead of trying again.
pub(super) fn create() -> Result<File, Error> {
    netns::delete(EGRESS)?;
    netns::create(EGRESS)?;
    File::open(netns::path(EGRESS)).map_err(Error::io("open namespace", EGRESS))
}

/// Sets up the calling thread's namespace, whose end of the link has the index `far`.
pub(super) fn configure(netlink: &Netlink, far: u32) -> Result<(), Error> {
    let loopback = netlink.index(LOOPBACK)?;
    // With the link's hardware address, frames pass between the two unchanged.
    let up = link::change(loopback, UP).bytes(libc::IFLA_ADDRESS, &MAC);
    netlink.execute("bring up", LOOPBACK, up)?;
    netlink.execute("configure", LINK, accept_local_sources(link::change(far, 0)))?;
    netlink.address(far, Ipv4Net::from(ADDRESS).into())?;
    for request in [route::through(Ipv4Net::default().into(), far, 0), all_local(loopback)] {
        netlink.execute("add a route in namespace", EGRESS, request)?;
    }
    for (setting, value) in TUNING {
        if let Err(error) = nat::set(&format!("/proc/sys/net/ipv4/{setting}"), value) {
            tracing::debug!(%error, "the namespace of pods' connections to the outside is not tuned");
        }
    }
    Ok(())
}

/// The pods' addresses are local here like all others, and the kernel would drop their packets as forged. The loose
/// `rp_filter` overrules a strict one that is inherited from the host, to which the way back seems to be loopback.
fn accept_local_sources(change: Message) -> Message {
    const INET_CONF: u16 = 1;
    const ACCEPT_LOCAL: u16 = 23;
    const RP_FILTER: u16 = 8;
    const LOOSE: u32 = 2;
    change.nested(libc::IFLA_AF_SPEC, |families| {
        families.nested(libc::AF_INET as u16, |inet| {
            inet.nested(INET_CONF, |settings| {
                settings.number(ACCEPT_LOCAL, 1).number(RP_FILTER, LOOSE)
            })
        })
    })
}

fn all_local(loopback: u32) -> Message {
    let local = [libc::RT_TABLE_LOCAL, libc::RTPROT_STATIC, libc::RT_SCOPE_HOST, libc::RTN_LOCAL];
    let header = [[libc::AF_INET as u8, 0, 0, 0], local, [0; 4]];
    Message::new(libc::RTM_NEWROUTE, CREATE | EXCLUSIVE, header.as_flattened())
        .number(libc::RTA_OIF, loopback)
}
