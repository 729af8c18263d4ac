//! Fuzz target: headers of the PROXY protocol.

#![no_main]
// The target uses a part of the files that it includes.
#![allow(dead_code, unused_imports)]

#[path = "../entry.rs"]
mod entry;
#[path = "../../parsers/targets/server.rs"]
mod server;
#[path = "../../parsers/targets/proxy_protocol.rs"]
mod target;

#[path = "../../../network/proxy/http/src/front/protocol.rs"]
mod proxy_protocol;
#[path = "../socket.rs"]
mod socket;

use std::net::{IpAddr, Ipv4Addr};

use socket::Socket;

/// The parser needs some address for a client without one.
const UNKNOWN: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
