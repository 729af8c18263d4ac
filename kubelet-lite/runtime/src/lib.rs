//! The kubelet's runtimes that run real containers: `containers` by itself, with the `image` store, and
//! `cri` through another program. Both implement [`runtime_contract::Runtime`].

pub mod containers;
pub mod cri;
pub mod detect;
pub mod image;
mod metrics;
mod ports;
mod private;

// Only libcontainer calls it. Its header tells why this crate has to name it.
use pathrs as _;
