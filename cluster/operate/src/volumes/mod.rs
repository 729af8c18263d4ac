//! Local volumes in backups: those of this host from its disk, and those of other nodes through their kubelets.

mod delivery;
mod exec;
mod hook;
mod host;
mod plan;
mod provisioned;
mod streams;
mod thaw;

pub use self::delivery::deliver;
pub use self::host::Host;
pub use self::plan::Plan;
pub use self::provisioned::Provisioned;
pub use self::streams::Streams;
