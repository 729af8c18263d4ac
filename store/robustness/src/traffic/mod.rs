//! Random client traffic of the simulation, and its execution on a store.

mod draw;
mod perform;

pub use draw::{Profile, RequestGenerator, ballast, padded};
pub use perform::{end_of, event, perform};
