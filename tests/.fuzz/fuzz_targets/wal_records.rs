//! Fuzz target: log records behind valid checksums.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| store::fuzzing::run("wal_records", data));
