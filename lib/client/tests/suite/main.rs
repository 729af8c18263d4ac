//! Tests of the client crate, in one binary.

mod cache;
mod events;
mod light;
mod queue;
mod script;
