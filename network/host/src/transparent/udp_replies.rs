//! The rules that give a UDP reply the source address at which the relay asked.
//!
//! A server in the relay's namespace that is bound to 0.0.0.0 replies from the address of its route to the client.
//! Connection tracking would take that for a new flow, and the reply would leave the host past the relay.
//!
//! The correction does not work in a user namespace of a recent kernel. It also catches the replies to a client that
//! asks the server directly, from the port that the relay chose for it.

use super::return_path::RELAYED;
use crate::Protocol;
use crate::nftables::{ChainType, Field, Hook, SetKind, Side, Table, Term};

/// Maps the client's address, the relay's port and the server's port to the address that was asked.
const MAP: &str = "asked";
/// Beyond this number, the replies of new flows stay as they are.
const MAX_FLOWS: u32 = 262_144;
/// As long as a relay keeps a silent flow.
const FLOW_SECONDS: u32 = 30;
/// Before connection tracking.
const RAW: i32 = -300;

pub(super) fn stage(table: &mut Table) {
    let request_key = [Field::Address(Side::From), Field::SourcePort, Field::Port];
    let reply_key = [Field::Address(Side::To), Field::Port, Field::SourcePort];
    let remember = |key: &[Field], side| Term::RememberAddress {
        map: MAP.to_owned(),
        key: key.to_vec(),
        side,
        seconds: FLOW_SECONDS,
    };
    table.add_set(MAP, &request_key, SetKind::RecentAddresses(MAX_FLOWS));
    // The input hook sees only requests for local servers, and after a Service has translated them.
    let request = vec![
        Term::MarkIs(RELAYED),
        Term::Protocol(Protocol::Udp),
        remember(&request_key, Side::To),
    ];
    table.add_base_chain("udp_requests", (ChainType::Filter, Hook::Input, RAW), &[request]);
    let reply = vec![
        Term::Protocol(Protocol::Udp),
        Term::ReplaceSourceByMap(reply_key.to_vec(), MAP.to_owned()),
        // A server may stream to a silent client.
        remember(&reply_key, Side::From),
    ];
    table.add_base_chain("udp_replies", (ChainType::Filter, Hook::Output, RAW), &[reply]);
}
