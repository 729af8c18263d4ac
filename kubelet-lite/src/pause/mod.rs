//! The pause of the pods that write to some volumes, for the last pass of a backup.
//!
//! [`writers`] finds the pods, and [`freezer`] stops their processes. Three things end a pause, each for the case that the
//! one before was killed: the drop of [`Pause`], a shell that waits for this process to end, and the node's next start.

mod freezer;
mod guard;
mod mappings;
mod writers;

pub use guard::{MAX_PAUSE, Pause, resume_abandoned};
pub use mappings::MappedFiles;
pub use writers::Writers;
