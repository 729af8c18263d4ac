//! Fuzz target: gRPC messages of clients.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| store::fuzzing::run("grpc_messages", data));
