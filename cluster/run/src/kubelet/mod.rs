//! `coracle kubelet`, also under the name `kubelet`: a node that joins an existing cluster and renews its
//! own certificates.

mod network;
mod run;
mod serving;

pub use self::network::ranges;
pub use self::run::{Joining, run, run_joining};
