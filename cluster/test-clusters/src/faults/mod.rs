//! Faults on request: the rules, the injector that plays them in the API server's chain, and the drawing and
//! shrinking of rules for seeds.

mod draw;
mod injector;
mod pace;
mod polls;
mod rival;
mod rule;
mod served;
mod shrink;

pub use self::draw::draw;
pub use self::injector::{Crash, Faults, Fired, Site, Surroundings};
pub use self::pace::{MAX_INTERVAL, Pace};
pub use self::polls::{Hold, Patience};
pub use self::rule::{Fault, FaultRule, Occasion};
pub use self::shrink::shrink;
