//! The contract of the store: the [`Store`] trait, its requests, responses and errors.
//!
//! The apiserver depends on this crate alone, so it is compiled beside Raft and the log rather than after them.

pub mod auth;
mod error;
pub mod membership;
mod prefixed;
mod progress;
mod status;
mod store;
pub mod types;
mod value;

pub use error::Error;
pub use prefixed::Prefixed;
pub use progress::Progress;
pub use store::{Store, WATCH_CHANNEL_CAPACITY, WatchItems, Watcher};
pub use types::*;
