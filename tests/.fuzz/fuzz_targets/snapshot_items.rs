//! Fuzz target: snapshot items behind valid checksums.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| store::fuzzing::run("snapshot_items", data));
