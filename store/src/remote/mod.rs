//! The client of any etcd v3 endpoint, and its tests against a member and against etcd.

pub use store_client::{ConnectError, Options, Remote, Tls};

pub(crate) use store_client::{causes, from_status};

#[cfg(test)]
mod etcd_test;
#[cfg(test)]
mod server_test;
#[cfg(test)]
pub(crate) mod testing;
