//! `coracle restore`: a backup is unpacked and checked beside the data, and only then takes its place.
//!
//! `part` and `lost_volumes` restore into a cluster that runs.

mod command;
mod lost_volumes;
mod part;
mod relocate;
mod selection;
mod staging;
mod target;
mod volume_placement;

pub use self::command::{Arguments, run};
pub use self::staging::{Staging, replace_store};
pub use self::target::{is_occupied, volume_names};
