//! Aggregation: APIs of other servers, registered by APIServices.
//!
//! ```text
//! APIService ─► follow ─► probe ─► Remote, in the served set ─┬► discovery, OpenAPI
//!                  └► condition Available                     └► proxy
//! ```
//!
//! Each APIService with a Service has a loop of its own, so a slow server delays no other. Without such
//! APIServices nothing runs.

mod follow;
mod openapi;
mod probe;
mod proxy;

pub use follow::Aggregator;
pub use proxy::proxy;
