//! Client of any etcd v3 endpoint as a [`Store`](crate::Store).
//!
//! One connection carries everything; if it breaks it is re-established. Only ranges are sent again
//! then: a write whose response was lost may or may not have been applied, and only the caller knows
//! if it may be repeated. A watch that breaks ends (its channel closes), because
//! the caller must list again anyway if history was compacted.
//!
//! Errors are the same [`Error`](crate::Error)s that an embedded member returns, recognised by code
//! and text. The revisions in `Compacted` and `FutureRevision` are not transmitted and are 0.

mod connect;
mod convert;
mod error;
mod store;
mod watch;

pub use connect::{ConnectError, Options, Remote, Tls};

pub(crate) use error::{causes, from_status};

#[cfg(test)]
mod etcd_test;
#[cfg(test)]
mod server_test;
#[cfg(test)]
pub(crate) mod testing;
