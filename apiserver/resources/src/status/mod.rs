//! `metav1.Status`: the body of every error response.
//!
//! Clients match reasons, codes and often the message, so the texts are here, once, as in upstream.
//! Handlers return `Result<_, Status>`, and one function turns the error into a response.

mod refusals;
mod types;

pub use refusals::{ResourceName, Target};
pub use types::{Cause, Details, Reason, Status, Trigger};
