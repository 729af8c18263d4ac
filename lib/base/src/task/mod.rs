//! Starting tasks, blocking on them, and catching their panics.

mod block;
pub mod handoff;
#[cfg(test)]
mod handoff_test;
mod panic;
mod spawn;

pub use block::block_on;
pub use panic::{Panic, catch_panic};
pub use spawn::{BoxFuture, Task, spawn, spawn_blocking, spawn_for_result, spawn_in};
