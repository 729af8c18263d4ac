//! Fuzz target: the scanner of unfinished HTTP/2 heads.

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
#[path = "../../parsers/targets/http2_heads.rs"]
mod target;

#[path = "../socket.rs"]
mod socket;

use socket::Socket;
