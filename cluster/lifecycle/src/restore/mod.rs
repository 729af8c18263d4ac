//! `coracle restore`: a backup is unpacked and checked beside the data, and only then takes its place.

mod command;
mod relocate;
mod staging;

pub use command::{Arguments, run};
pub use relocate::{Place, Placed, place_volumes};
pub use staging::{Staging, replace_store};
