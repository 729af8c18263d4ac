//! One part in a process of its own, with the flags of its upstream program.

pub mod apiserver;
pub mod component;
pub mod dns;
pub mod kubelet;
pub mod pod_network;
pub mod proxy;
pub mod store;
