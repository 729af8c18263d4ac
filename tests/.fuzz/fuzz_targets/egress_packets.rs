//! Fuzz target: frames from the pods of a rootless node.

#![no_main]

#[path = "../entry.rs"]
mod entry;
#[path = "../../parsers/targets/egress_packets.rs"]
mod target;
