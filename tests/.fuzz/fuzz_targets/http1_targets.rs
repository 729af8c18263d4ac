//! Fuzz target: the escaping of request targets in HTTP/1.

#![no_main]
// The target uses a part of the files that it includes.
#![allow(dead_code, unused_imports)]

#[path = "../entry.rs"]
mod entry;
#[path = "../../parsers/targets/reads.rs"]
mod reads;
#[path = "../../parsers/targets/server.rs"]
mod server;
#[path = "../../parsers/targets/http1_targets.rs"]
mod target;

#[path = "../../../lib/http/server/src/hpack.rs"]
pub mod hpack;
#[path = "../socket.rs"]
mod socket;
#[path = "../../../network/proxy/http/src/targets/mod.rs"]
mod targets;

extern crate self as http_server;
use socket::Socket;
use targets::escaping;
