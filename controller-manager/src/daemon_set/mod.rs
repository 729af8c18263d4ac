//! DaemonSets: one Pod on each eligible node. A Pod names its node in a required affinity, and the
//! scheduler binds it.

mod controller;
mod object;
mod placement;
mod plan;
#[cfg(test)]
mod tests;

pub use controller::run;
