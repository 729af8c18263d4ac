//! Priority and fairness: a FlowSchema gives a request a priority level and a flow; levels share the
//! server's seats, and the flows of a level take turns.

mod control;
mod schema;
mod seats;
mod suggested;
mod turns;

pub use control::{Flow, FlowControl};
pub use suggested::suggested;
