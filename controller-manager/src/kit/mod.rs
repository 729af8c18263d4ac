//! Common parts of controllers.
//!
//! ```text
//! Controller::new(&context, StatefulSets).adopts::<Pod>().owns::<Revision>().run()
//! ```
//!
//! Until its first object exists, a controller is one watch: its client, workers and further caches
//! start then. Each write of a [`Session`] returns once the cache has it, so that no reconcile
//! decides from a state older than its own writes.

mod caches;
mod condition;
mod controller;
pub mod json;
mod memory;
mod pods;
mod session;

pub use caches::{Cached, LazyCaches};
pub use condition::{Condition, Conditions};
pub use controller::{Controller, Owner, Queue, Reconciler, Requeue, earliest};
pub use memory::Memory;
pub use pods::{BURST, from_template};
pub use session::Session;
