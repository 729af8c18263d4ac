//! The memory budget of a process, and the limit that its default follows.
//!
//! The budget bounds what is kept only for speed and can be read again: each such cache takes a
//! [`Share`] of it. Indexes, views and requests in flight grow with the cluster and lie outside.
//! A part gets its [`Budget`] through its configuration, so that a test can give it a tiny one.

mod allocator;
mod budget;
mod limit;

pub use self::allocator::{release, release_if_requested, request_release, set_release};
pub use self::budget::{Budget, Error, Share, parse_size};
pub use self::limit::{limit_bytes, meminfo};
