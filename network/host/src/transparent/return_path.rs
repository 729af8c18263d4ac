//! The rules that deliver replies to a relay's socket, though they are addressed to its client.
//!
//! They are the same for all clusters, and touch only connections that began with the mark [`RELAYED`].

use std::io;
use std::pin::pin;

use nix::libc;
use tokio::sync::Notify;

use super::routing::{self, ARRIVING, LOCAL};
use super::udp_replies;
use crate::Error;
use crate::nftables::{self, ChainType, Family, Hook, Kernel, Table, Term};
use crate::overlay::RouteChanges;

// Marks are compared whole, and leave alone the bits of kube-proxy, Calico, Cilium and Tailscale.
/// The mark of a relay's packets, and of their connection.
pub(super) const RELAYED: u32 = 0x71;

const NFT_TABLE: &str = "coracle_relays";
/// After connection tracking and iptables' mangle table, and before Services are translated.
const HOOK_PRIORITY: i32 = -140;

/// Adds what is missing in the calling thread's namespace. Each connection asks, for a few netlink messages, so
/// a cluster with only local clients has no rules, and those that another program removes come back.
pub(super) fn ensure() -> Result<(), Error> {
    if !has_table().map_err(Error::io("find the nftables table", NFT_TABLE))? {
        write_table().map_err(Error::io("write the nftables table", NFT_TABLE))?;
    }
    routing::ensure().map_err(Error::io("add", "the routing rules of relays"))
}

/// Tries to make the rules in the calling thread's namespace. True if the kernel lacks what they need.
pub fn is_unsupported() -> bool {
    matches!(ensure(), Err(Error::Io { source, .. }) if is_missing_feature(&source))
}

/// nf_tables reports an unknown expression as not found, and [`Kernel`] keeps only the kind of that error.
fn is_missing_feature(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::Unsupported | io::ErrorKind::NotFound)
        || matches!(error.raw_os_error(), Some(libc::EOPNOTSUPP | libc::EAFNOSUPPORT))
}

/// Keeps the routing rules of the machine's namespace in their place, so that open connections outlast the start
/// of a VPN. Returns only if it cannot follow the changes, which it logs.
pub async fn maintain() {
    let changed = Notify::new();
    let mut follow = pin!(async { RouteChanges::open_for_rules()?.follow(&changed).await });
    let result = loop {
        tokio::select! {
            result = &mut follow => break result,
            () = changed.notified() => {}
        }
        // Without the table, no client has needed the rules.
        if has_table().unwrap_or(false)
            && let Err(error) = routing::ensure()
        {
            tracing::warn!(%error, "cannot put the routing rules of relays before the others");
        }
    };
    if let Err(error) = result {
        tracing::warn!(%error, "cannot follow the routing rules, so a VPN may interrupt relayed clients");
    }
}

/// Removes the rules from the calling thread's namespace. Idempotent, also on a kernel that cannot have them.
pub(crate) fn remove() -> io::Result<()> {
    // The table goes first, or `maintain` would bring the routing rules back.
    let deleted = nftables::delete_table(Family::Ip, NFT_TABLE);
    routing::remove().and(deleted)
}

fn has_table() -> io::Result<bool> {
    Kernel::open()?.has_table(Family::Ip, NFT_TABLE)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_passing_failure_is_not_taken_for_a_missing_feature() {
        for (errno, expected) in [
            (libc::ENOENT, true),
            (libc::EAFNOSUPPORT, true),
            (libc::EMFILE, false),
            (libc::ENOBUFS, false),
        ] {
            let error = io::Error::from_raw_os_error(errno);
            assert_eq!(is_missing_feature(&error), expected, "{error}");
        }
        assert!(is_missing_feature(&io::Error::new(io::ErrorKind::NotFound, "no module")));
    }
}
