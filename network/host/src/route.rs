//! Requests for static routes.

use ipnet::IpNet;
use nix::libc;

use crate::netlink::{CREATE, EXCLUSIVE, Message, REPLACE, family};

/// `RTNH_F_ONLINK`: the gateway is on the link, though no route says so.
pub(crate) const ON_LINK: u32 = 4;

/// Adds a route to a range that is on the link with this index. `flags` are netlink's.
pub fn to_link(range: IpNet, link: u32, flags: u16) -> Message {
    request(libc::RTM_NEWROUTE, range, link, flags, libc::RT_SCOPE_LINK, 0)
}

/// Deletes a route of [`to_link`].
pub fn delete_to_link(range: IpNet, link: u32) -> Message {
    request(libc::RTM_DELROUTE, range, link, 0, libc::RT_SCOPE_LINK, 0)
}

/// Adds a route to a range beyond the link, whose gateway the caller adds. `hop_flags` may be [`ON_LINK`].
pub(crate) fn through(range: IpNet, link: u32, hop_flags: u32) -> Message {
    request(libc::RTM_NEWROUTE, range, link, CREATE | EXCLUSIVE, libc::RT_SCOPE_UNIVERSE, hop_flags)
}

/// As [`through`], in place of the route that the range has.
pub(crate) fn replace_through(range: IpNet, link: u32) -> Message {
    request(libc::RTM_NEWROUTE, range, link, CREATE | REPLACE, libc::RT_SCOPE_UNIVERSE, 0)
}

fn request(kind: u16, range: IpNet, link: u32, flags: u16, scope: u8, hop_flags: u32) -> Message {
    let header = [
        [family(range.addr()), range.prefix_len(), 0, 0],
        [libc::RT_TABLE_MAIN, libc::RTPROT_STATIC, scope, libc::RTN_UNICAST],
        hop_flags.to_ne_bytes(),
    ];
    Message::new(kind, flags, header.as_flattened())
        .address(libc::RTA_DST, range.network())
        .number(libc::RTA_OIF, link)
}
