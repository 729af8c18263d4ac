//! Local and `hostPath` volumes in backups. Their kubelets read them, since only those can pause the pods. This host's
//! are read from its disk if their kubelet cannot.
//!
//! [`survey`] lists the volumes of a snapshot, [`plan`] finds each, and [`reading`] adds them. What goes wrong there becomes
//! one of the [`setbacks`], with which the backup is planned again.

mod delivery;
mod exec;
mod hook;
mod host;
mod plan;
mod provisioned;
mod reading;
mod setbacks;
mod streams;
mod survey;
mod thaw;

pub use self::delivery::deliver;
pub use self::host::Host;
pub use self::plan::{Hooks, HostPath, Plan};
pub use self::provisioned::Provisioned;
pub use self::setbacks::Setbacks;
pub use self::streams::Streams;
