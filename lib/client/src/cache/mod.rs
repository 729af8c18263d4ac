//! Shared caches: one per kind, fed by LIST and WATCH, read by all components.
//!
//! ```text
//! apiserver ── LIST pages, WATCH lines ──► feed (one task) ──► index ──► handlers, in order
//!                                                                │
//!                                             get, list, lookups (any thread)
//! ```
//!
//! `index` is the synchronous state, `feed` the task that sends the requests, and `untyped` joins
//! them. They hold `dyn Object`s, and are compiled once. `handle` gives the objects their type back.
//!
//! Handlers run on the feeding task: they put keys into queues and return. Rejected:
//! kube-runtime's reflector. It has no deltas for late subscribers, keeps a second copy of each
//! key, and answers a 410 with a back-off where a re-list is due at once.

mod feed;
mod handle;
mod index;
mod long_work;
mod lookup;
mod object;
mod terms;
mod untyped;

pub use feed::{Config, Event, Options, Source, Undecodable, follow, follow_with};
pub use handle::Cache;
pub use lookup::Indexer;
pub use object::{Delta, Object};
pub(crate) use terms::HASHER;
pub use terms::{Postings, Term};
pub use untyped::AnyCache;
