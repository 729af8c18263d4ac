//! StatefulSets: Pods with stable names and claims, started and updated in order.

mod claims;
mod controller;
mod object;
mod plan;
#[cfg(test)]
mod tests;

pub use controller::run;
