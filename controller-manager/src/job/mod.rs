//! Jobs: Pods that run to completion.
//!
//! Each Pod is counted exactly once, across restarts and deletions: it is created with a finalizer,
//! listed in `status.uncountedTerminatedPods` when it ends, then released, and counted once it is
//! seen without the finalizer. A Job ends in two writes: its outcome first, `Complete` or `Failed`
//! when no Pod runs any more.

mod controller;
mod indexes;
mod object;
mod outcome;
mod plan;
mod pod;
mod policy;
mod tally;
#[cfg(test)]
mod tests;
mod ttl;

pub use controller::run;
pub use object::Job;
pub use ttl::run as run_ttl;
