//! Faults, one file each. Each one is injected, held and healed, and described in the report.
//!
//! After each fault the cluster is healed and must recover: see
//! [`Cluster::recover`](super::cluster::Cluster::recover). So each fault meets a healthy cluster,
//! and a cluster that does not recover fails the run.

mod certificates;
mod damaged_values;
mod environment;
mod full_disk;
mod kill;
mod kind;
mod lost_disk;
mod partition;
mod pause;
mod plan;
mod power_loss;
mod read_only;
mod replace;
mod retry;
mod rolling_restart;
mod rot;
mod slow_disk;
mod slow_link;
mod slow_network;
mod snapshot_race;
mod sync_error;

pub use environment::{Environment, Failover};
pub use kind::{Kind, UnknownKind};
pub use lost_disk::run_former_cluster;
pub use plan::Plan;
