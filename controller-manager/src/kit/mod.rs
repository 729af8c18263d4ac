//! Common parts of controllers.
//!
//! ```text
//! Controller::new(&context, StatefulSets).adopts::<Pod>().owns::<Revision>().run()
//! ```
//!
//! A [`Reconciler`] works on one object at a time, a [`Sweeper`] on the whole cluster. The garbage
//! collector, whose keys are objects of any kind, hands its own queue to [`work`].
//!
//! Until its first object exists, a reconciler is one watch: its client, workers and further caches
//! start then. Each write of a [`Session`] returns once the cache has it, so that no reconcile
//! decides from a state older than its own writes.
//!
//! The loop and the writes are compiled once: they take a kind as a [`CachedKind`], and an object as a
//! [`CachedObject`].

mod caches;
mod collection;
mod condition;
mod controller;
mod discovery;
pub mod dynamic;
pub mod json;
mod memory;
pub mod owner;
mod pods;
mod runner;
mod session;
mod workers;

pub use caches::{Cached, CachedKind, CachedObject, Caches, Whole};
pub use collection::Collection;
pub use condition::{Condition, Conditions};
pub use controller::{Controller, Reconciler, Sweeper, versions};
pub use memory::{Memory, lock};
pub use owner::Owner;
pub use pods::{BURST, disruption_target, from_template};
pub use session::Session;
pub use workers::{Requeue, earliest, pace, work};
