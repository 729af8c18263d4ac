//! Fuzz target: log segments.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| store::fuzzing::run("wal_segment", data));
