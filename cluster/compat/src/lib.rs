//! The commands of kubeadm, kind and ezctl, on top of Coracle's own, and the moves between distributions.

pub mod ezctl;
pub mod kind;
pub mod kubeadm;
pub mod moving;
pub mod token;
