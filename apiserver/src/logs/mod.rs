//! `pods/log`: passes the logs of a pod through from its node's kubelet.

mod container;
mod serve;

pub use container::choose as choose_container;
pub use serve::{kubelet_refusal, serve};
