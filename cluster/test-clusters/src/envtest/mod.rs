//! `coracle envtest`, and what `etcd` and `kube-apiserver` do differently when a suite starts them from its folder.

mod folder;
mod suite;

pub use self::folder::run;
pub use self::suite::{end_with_suite, head_start, level, prepare};
