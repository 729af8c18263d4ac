//! The control that advances a test cluster's [clock](base::clock), and the commands `coracle test clock …`.

mod command;
mod control;
mod protocol;

pub use self::command::{ClockArguments, parse_start};
pub use self::control::routes;
