//! `pods/log`: passes the logs of a pod through from its node's kubelet.

mod container;
mod kubelet;
mod serve;

pub use container::choose as choose_container;
pub use kubelet::KubeletClient;
pub use serve::{kubelet_refusal, serve};
