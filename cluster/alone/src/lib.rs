//! One part in a process of its own, with the flags of its upstream program.

pub mod apiserver;
pub mod component;
#[cfg(feature = "node")]
pub mod dns;
pub mod explain;
pub mod flags;
#[cfg(feature = "node")]
pub mod pod_network;
#[cfg(feature = "node")]
pub mod proxy;
pub mod store;
