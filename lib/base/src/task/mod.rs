//! Starting tasks, and catching their panics.

mod panic;

pub use panic::{Panic, catch_panic};
