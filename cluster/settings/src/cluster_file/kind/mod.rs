//! kind's configuration, `v1alpha4`, with its patches for kubeadm and containerd.

mod cluster;
mod containerd;
mod kubeadm;

pub(super) use self::cluster::{API_VERSION, translate};
