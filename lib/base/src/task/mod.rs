//! Starting tasks, and catching their panics.

mod panic;
mod spawn;

pub use panic::{Panic, catch_panic};
pub use spawn::{BoxFuture, Task, spawn, spawn_blocking, spawn_for_result, spawn_in};
