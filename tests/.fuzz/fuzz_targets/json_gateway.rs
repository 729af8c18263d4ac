//! Fuzz target: requests to the JSON gateway.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| store::fuzzing::run("json_gateway", data));
