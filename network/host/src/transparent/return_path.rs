//! The rules that deliver replies to a relay's socket, though they are addressed to its client.
//!
//! They are the same for all clusters, and touch only connections that began with the mark [`RELAYED`].

use std::io;

use nix::errno::Errno;
use nix::libc;

use super::udp_replies;
use crate::Error;
use crate::link::{LOOPBACK, Netlink};
use crate::netlink::{CREATE, EXCLUSIVE, Message, Socket, tolerate};
use crate::nftables::{self, ChainType, Family, Hook, Kernel, Table, Term};

// Marks are compared whole, and leave alone the bits of kube-proxy, Calico, Cilium and Tailscale.
/// The mark of a relay's packets, and of their connection.
pub(super) const RELAYED: u32 = 0x71;
/// The mark of a reply from another namespace.
const ARRIVING: u32 = 0x72;
/// The mark of a reply from a socket in the relay's namespace.
const LOCAL: u32 = 0x73;

const NFT_TABLE: &str = "coracle_relays";
/// After connection tracking and iptables' mangle table, and before Services are translated.
const HOOK_PRIORITY: i32 = -140;
/// A routing table in which every address is local.
const ROUTING_TABLE: u32 = 0xc07a;
const FIRST_RULE_PRIORITY: u32 = 71;
const LOOPBACK_INDEX: u32 = 1;

/// Adds what is missing in the calling thread's namespace. Each connection asks, for a few netlink messages, so
/// a cluster with only local clients has no rules, and those that another program removes come back.
pub(super) fn ensure() -> Result<(), Error> {
    let netlink = Netlink::open_here()?;
    let has_table = Kernel::open().and_then(|kernel| kernel.has_table(Family::Ip, NFT_TABLE));
    if !has_table.map_err(Error::io("find the nftables table", NFT_TABLE))? {
        write_table().map_err(Error::io("write the nftables table", NFT_TABLE))?;
    }
    for request in routing(libc::RTM_NEWROUTE, libc::RTM_NEWRULE, CREATE | EXCLUSIVE) {
        tolerate(&[Errno::EEXIST], netlink.0.execute(request))
            .map_err(Error::io("add", "the routing rules of relays"))?;
    }
    Ok(())
}

/// Removes the rules from the calling thread's namespace. Idempotent, also on a kernel that cannot have them.
pub(crate) fn remove() -> io::Result<()> {
    const ABSENT: [Errno; 4] =
        [Errno::ENOENT, Errno::ESRCH, Errno::EOPNOTSUPP, Errno::EAFNOSUPPORT];
    let socket = Socket::route()?;
    for request in routing(libc::RTM_DELROUTE, libc::RTM_DELRULE, 0) {
        tolerate(&ABSENT, socket.execute(request))?;
    }
    nftables::delete_table(Family::Ip, NFT_TABLE)
}

fn write_table() -> io::Result<()> {
    let mut table = Table::open(Family::Ip, NFT_TABLE)?;
    stage_marks(&mut table);
    udp_replies::stage(&mut table);
    if let Err(error) = table.commit() {
        // Recent kernels, for example, let no user namespace rewrite packets. TCP and pods need only the marks.
        stage_marks(&mut table);
        table.commit()?;
        tracing::info!(%error, "UDP servers in the node's own network have to answer relayed clients from the address that was asked");
    }
    Ok(())
}

/// Replaces the table's content.
fn stage_marks(table: &mut Table) {
    let mark_replies = |mark| vec![Term::FlowMarkIs(RELAYED), Term::Reply, Term::ReplaceMark(mark)];
    let mark_flow = vec![Term::MarkIs(RELAYED), Term::ReplaceFlowMark(RELAYED)];
    table.reset();
    let output = (ChainType::Route, Hook::Output, HOOK_PRIORITY);
    table.add_base_chain("output", output, &[mark_flow, mark_replies(LOCAL)]);
    let prerouting = (ChainType::Filter, Hook::Prerouting, HOOK_PRIORITY);
    table.add_base_chain("prerouting", prerouting, &[mark_replies(ARRIVING)]);
}

/// The requests that add or delete the rules and the route. Numbers are those of `linux/fib_rules.h`.
fn routing(route_kind: u16, rule_kind: u16, flags: u16) -> [Message; 4] {
    const INET: u8 = libc::AF_INET as u8;
    const TO_TABLE: u8 = 1;
    const INCOMING_INTERFACE: u16 = 3;
    const PRIORITY: u16 = 6;
    const MARK: u16 = 10;
    const TABLE: u16 = 15;
    let rule = |position: u32, mark: u32, table: u32| {
        Message::new(
            rule_kind,
            flags,
            [[INET, 0, 0, 0], [0, 0, 0, TO_TABLE], [0; 4]].as_flattened(),
        )
        .number(PRIORITY, FIRST_RULE_PRIORITY + position)
        .number(MARK, mark)
        .number(TABLE, table)
    };
    let local = [0, libc::RTPROT_STATIC, libc::RT_SCOPE_HOST, libc::RTN_LOCAL];
    let route = Message::new(route_kind, flags, [[INET, 0, 0, 0], local, [0; 4]].as_flattened())
        .number(libc::RTA_TABLE, ROUTING_TABLE)
        .number(libc::RTA_OIF, LOOPBACK_INDEX);
    [
        // With `src_valid_mark` the kernel looks up a reply's sender under the same mark, and drops it if local.
        rule(0, ARRIVING, libc::RT_TABLE_MAIN.into()).string(INCOMING_INTERFACE, LOOPBACK),
        rule(1, ARRIVING, ROUTING_TABLE),
        rule(2, LOCAL, ROUTING_TABLE),
        // Last, because a kernel without policy routing refuses the rules, but would put this into its only table.
        route,
    ]
}
