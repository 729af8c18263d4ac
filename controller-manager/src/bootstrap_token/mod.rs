//! Cleanup of expired bootstrap tokens. The API server no longer accepts them by then; deletion
//! keeps them from piling up.

mod controller;
mod plan;

pub use controller::{TYPE, run};
