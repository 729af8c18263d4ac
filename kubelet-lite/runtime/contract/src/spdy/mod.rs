//! The codec of SPDY/3.1, which the kubelet serves and the `cri` runtime speaks as a client.

mod frame;
pub mod headers;

pub use frame::*;
