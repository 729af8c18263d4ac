//! Fuzz target: hosts and paths of requests to the proxy.

#![no_main]
// The target uses a part of the files that it includes.
#![allow(dead_code, unused_imports)]

#[path = "../entry.rs"]
mod entry;
#[path = "../../parsers/targets/request_urls.rs"]
mod target;

#[path = "../../../network/proxy/http/src/host.rs"]
mod host;
#[path = "../../../network/proxy/http/src/path.rs"]
mod path;
