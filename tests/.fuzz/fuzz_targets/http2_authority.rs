//! Fuzz target: the repair of old etcdctl's `:authority`.

#![no_main]
// The target uses a part of the files that it includes.
#![allow(dead_code, unused_imports)]

#[path = "../entry.rs"]
mod entry;
#[path = "../../parsers/targets/http2.rs"]
mod http2;
#[path = "../../parsers/targets/reads.rs"]
mod reads;
#[path = "../../parsers/targets/server.rs"]
mod server;
#[path = "../../parsers/targets/http2_authority.rs"]
mod target;

#[path = "../../../lib/http/server/src/hpack.rs"]
pub mod hpack;
#[path = "../socket.rs"]
mod socket;

use socket::Socket;
