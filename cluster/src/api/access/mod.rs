//! The security flags that `coracle apiserver` and `coracle up` share, with kube-apiserver's names.

mod audit;
mod authentication;
mod authorization;
mod front_proxy;
mod options;

pub use front_proxy::FrontProxyOptions;
pub use options::AccessOptions;
