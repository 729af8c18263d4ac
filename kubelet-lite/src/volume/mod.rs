//! Volumes: their spec (`spec`), files from API objects (`payload`) and their atomic update
//! (`atomic`), emptyDir and hostPath (`directory`), setup and teardown of a pod's volumes (`setup`),
//! and container mounts (`bind`).

pub mod atomic;
pub mod bind;
pub mod directory;
pub mod payload;
pub mod setup;
pub mod spec;
