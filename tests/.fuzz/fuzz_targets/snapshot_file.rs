//! Fuzz target: snapshot files.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| store::fuzzing::run("snapshot_file", data));
