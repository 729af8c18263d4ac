//! Fuzz target: snapshots from other members.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| store::fuzzing::run("peer_snapshot", data));
