//! The scheduling queue: pods that wait for a node.
//!
//! ```text
//!  add ──► active ──pop──► in flight ──bound──► gone
//!            ▲                │  │
//!            │ due            │  └─fits nowhere──► unschedulable ─┐
//!            └──── backoff ◄──┘ failed                            │
//!                     ▲──────── an event that helps it, 5 min ◄───┘
//!  gated: kept out until the pod changes
//! ```
//!
//! The caller passes the current time. When no other pod is ready, unschedulable pods are popped
//! before their backoff ends, as upstream does since 1.33: the backoff protects the queue from pods
//! that keep failing, and is of no use to an idle scheduler.

mod entry;
mod pods;

pub use entry::Popped;
pub use pods::SchedulingQueue;
