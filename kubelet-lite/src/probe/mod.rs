//! Container probes: one attempt (`handler`, `http`, `grpc`), thresholds and results (`results`), and
//! the periodic tasks (`run`).

mod grpc;
pub mod handler;
pub mod http;
pub mod results;
pub mod run;
