//! The commands of kubeadm, kind and ezctl, on top of Coracle's own.

pub mod ezctl;
pub mod kind;
pub mod kubeadm;
pub mod token;
