//! Fuzz target: the syntax of a Corefile.

#![no_main]
// The target uses a part of the files that it includes.
#![allow(dead_code, unused_imports)]

#[path = "../entry.rs"]
mod entry;
#[path = "../../parsers/targets/corefile.rs"]
mod target;

#[path = "../../../network/dns/src/corefile/mod.rs"]
mod corefile;
#[path = "../../../network/dns/src/files.rs"]
mod files;
#[path = "../../../network/dns/src/sync.rs"]
mod sync;
#[path = "../../../network/dns/src/wire/mod.rs"]
mod wire;
