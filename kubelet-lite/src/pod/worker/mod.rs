//! The task that reconciles one pod.
//!
//! There is one worker per pod uid; it alone changes that pod in the runtime, its files and its
//! status. Each round reads the runtime, plans, updates the status and acts, until there is nothing
//! left to do; then it sleeps until something changes or a delay has passed. Long operations
//! (stopping a container, writing a status) run in tasks of their own, so that a deletion never
//! waits for them.
//!
//! A hollow pod that has nothing to wait for is quiet: its worker keeps no timer, span or future of a round,
//! and its handle is packed.
//!
//! The loop is in `round`. Each other file has a type that owns one part of the worker's state, with its
//! tasks. The pod's files, volumes and images belong to its [`PodProvider`](crate::provider::PodProvider).

mod causes;
mod disrupted;
mod post_start;
pub(crate) mod resize;
pub(crate) mod resize_queue;
mod round;
mod sandbox_starts;
mod scope;
mod starts;
mod status_writer;
mod stops;
mod task;

pub(crate) use causes::IMAGE_POLL;
pub use disrupted::is_task;
pub use round::run;
pub use scope::Scope;
pub use stops::seconds_until;
