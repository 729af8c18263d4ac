//! Accounting of ResourceQuotas, shared by admission and the quota controller.
//!
//! Resources are named as in `count/…`: `pods`, `deployments.apps`.

mod charge;
mod scope;
#[cfg(test)]
mod tests;
mod usage;

pub use charge::{Refusal, charge, is_charged_update};
pub use scope::in_scope;
pub use usage::{Amounts, amounts, counted_resource, depends_on_spec, last_counted_second, usage};
