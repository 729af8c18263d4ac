//! Removal of what clusters without a process have left on this host: by `coracle clean`, by the next start of
//! a node, and by the reaper of a temporary cluster.

mod command;
pub mod eraser;
mod pods;
mod reaper;
mod removal;
mod rootless;
mod survey;
mod verdict;

pub use self::command::{Arguments, run};
pub use self::pods::stop_pods;
pub use self::reaper::{COMMAND as REAPER, Reaper, run as run_reaper};
pub use self::removal::{forget, remove_dead, remove_temporary};
pub use self::rootless::{find as find_rootless, remove_dead as remove_dead_rootless};
pub use self::survey::survey;
