//! The check that control planes and nodes have followed a CA's rollover, and the automatic steps that wait for it.
//! Steps by command use the same check.

mod due;
mod loaded;
mod machine;
mod nodes;
mod pacer;

pub use self::due::{DueSteps, set_forced};
pub use self::loaded::is_loaded;
pub use self::machine::Machine;
pub use self::nodes::{FOLLOW_TIMEOUT, Goal, Laggard, describe};
pub use self::pacer::{AskServers, Pacer, Servers};
