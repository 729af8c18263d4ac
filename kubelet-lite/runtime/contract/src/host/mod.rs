//! Parts of the host that both the kubelet and its runtimes use.

pub mod dbus;
pub mod disk;
pub mod kernel;
pub mod mounts;
pub mod processes;
pub mod rotation;
pub mod tree;
pub mod untrusted;
pub mod user_namespace;
