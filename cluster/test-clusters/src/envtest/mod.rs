//! `coracle envtest`, and what `etcd` and `kube-apiserver` do differently when a suite starts them from its folder.

mod command;
mod folder;
mod suite;

pub use self::command::{EnvtestArguments, run};
pub use self::suite::{end_with_suite, head_start, level, prepare, version};
