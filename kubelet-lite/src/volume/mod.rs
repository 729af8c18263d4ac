//! Volumes: their spec (`spec`), files from API objects (`payload`) and their atomic update
//! (`atomic`), emptyDir and hostPath (`directory`), setup and teardown of a pod's volumes (`setup`),
//! container mounts (`bind`), claims, CSI and NFS (`external`), tokens and certificates (`issued`).

pub mod atomic;
pub mod bind;
pub mod claim;
pub(crate) mod csi;
pub mod directory;
pub(crate) mod external;
mod fault;
pub mod issued;
mod nfs;
mod ownership;
pub mod payload;
mod pod_certificate;
pub mod setup;
pub mod spec;
mod trust_bundle;
pub mod views;

pub use fault::Fault;
