//! The API beside a stock kube-apiserver on etcd: the same client, certificates and disk, one after the other.

mod compare;
mod load;
mod objects;
mod rows;
mod stock;

pub use compare::{Options, run};
