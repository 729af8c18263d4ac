//! The security flags that `coracle apiserver` and `coracle up` share, with kube-apiserver's names.

mod audit;
mod authentication;
mod authorization;
mod front_proxy;
mod options;

pub use self::front_proxy::FrontProxyOptions;
pub use self::options::AccessOptions;
