//! Eviction of pods from a node that is short of memory, disk or process ids, and of pods that exceed
//! their limits of local storage. Reasons and messages are upstream's.
//!
//! `monitor` measures and acts; `pace`, `tracker`, `leaving`, `cause`, `rank` and `limits` decide.

mod cause;
pub mod disk;
mod leaving;
mod limits;
mod monitor;
mod pace;
mod policy;
mod rank;
mod signal;
mod tracker;
mod unlinked;

pub use monitor::run;
pub use policy::{Amount, Policy, Threshold};
pub(crate) use rank::quantity;
pub use signal::Signal;

/// `status.reason` of an evicted pod.
pub const REASON: &str = "Evicted";

/// The signals under which evictions are counted.
pub(crate) const SIGNALS: [&str; 7] = [
    Signal::Memory.name(),
    Signal::Disk.name(),
    Signal::Inodes.name(),
    Signal::Pids.name(),
    limits::OF_VOLUME,
    limits::OF_POD,
    limits::OF_CONTAINER,
];
