//! The scheduler: assigns pods to nodes.
//!
//! ```text
//! caches ──► cluster (nodes, what is placed on them) ◄── assume ──┐
//!    │                     │ events                               │
//!    └───────► queue ◄─────┘                                      │
//!                │ pop                                            │
//!                ▼                                                │
//!             decide: PreFilter, Filter, PostFilter, PreScore, Score, Reserve, Permit
//!                │
//!                ▼
//!             bind (a task of its own): PreBind, Bind, PostBind
//! ```
//!
//! `cluster`, `queue` and `decide` are synchronous and use neither clock nor client; `run` does the
//! IO. One mutex guards the first two together: the event handlers of the caches update them
//! directly and wake the loop, so there is no queue of changes, and a decision always sees a
//! consistent state without copying a snapshot. The mutex is held for one change or one decision
//! (microseconds), and never across an await.
//!
//! Plug-ins only read that state, so a panic in one costs an attempt at its pod, which is retried
//! after its backoff. A panic while the state is being changed ends `run`: the next one rebuilds it.

pub mod cluster;
pub mod configuration;
pub mod decide;
mod diagnosis;
pub mod extender;
pub mod framework;
pub mod plugins;
pub mod queue;
mod run;
pub mod verdict;
pub mod views;

pub use diagnosis::{Diagnosis, FitError};
pub use run::{Config, Metrics, explain, run};
