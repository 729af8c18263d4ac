//! Type checking of ValidatingAdmissionPolicies against the kinds that they match. The result is a
//! warning in the status; it does not change how a policy is evaluated.

mod controller;
mod object;
mod plan;

pub use controller::run;
