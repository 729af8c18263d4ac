//! The replicated state of a store member: the code that every put, range, transaction and watch runs.
//!
//! A [`command`] is an entry of the log. [`mvcc`] applies it to the keys and leases, to the users and roles of
//! [`auth`] and to the [`alarm`]s, and answers with a [`Reply`]. [`values`] keeps large values in a file, and
//! [`watch`] delivers the changes. Nothing here knows Raft, the write-ahead log or a socket: the crate `store` adds
//! them.

#[macro_use]
mod failpoint;

pub mod alarm;
pub mod auth;
#[cfg(feature = "simulation")]
pub mod bugs;
pub mod command;
pub mod mvcc;
pub mod quota;
mod reply;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod values;
pub mod watch;
pub mod work;

use store_contract::{Error, Progress, WATCH_CHANNEL_CAPACITY, Watcher, types};

pub use reply::Reply;
