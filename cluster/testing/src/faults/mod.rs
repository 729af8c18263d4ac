//! Faults on request: the rules, and the injector that plays them in the API server's chain.

mod injector;
mod rule;

pub use self::injector::{Crash, Faults, Fired, Site, Tally};
pub use self::rule::{Fault, FaultRule, Occasion};
