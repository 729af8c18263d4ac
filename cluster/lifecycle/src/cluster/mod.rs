//! `coracle cluster`: processes of `coracle up` in the background, each with a directory under its name.

mod command;
mod kubeconfig;
mod named;
mod snapshots;

pub use command::{Arguments, run};
