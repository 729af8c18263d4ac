//! `coracle restore`: a backup is unpacked and checked beside the data, and only then takes its place.
//!
//! `part` and `lost_volumes` restore into a cluster that runs.

mod command;
mod copy;
mod exchange;
mod former_pods;
mod identity;
mod images;
mod lost_nodes;
mod lost_volumes;
mod named_disks;
mod parking;
mod part;
mod part_volumes;
mod ports;
mod present;
mod registry;
mod relocate;
mod replacement;
mod selection;
mod staging;
mod stale_mounts;
mod target;
mod undo;
mod volume_placement;

pub use self::command::{Arguments, run};
pub use self::exchange::{Cause, replaced_directories};
pub use self::replacement::Replacement;
pub use self::staging::{REVISION_JUMP, Staging};
pub use self::target::{is_occupied, volume_names};
pub use self::undo::Undo;
