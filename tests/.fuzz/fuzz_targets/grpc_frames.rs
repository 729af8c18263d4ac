//! Fuzz target: gRPC frames.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| store::fuzzing::run("grpc_frames", data));
