//! Fuzz target: import of etcd database files.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| store::fuzzing::run("bbolt_import", data));
