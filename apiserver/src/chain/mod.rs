//! The handler chain: the steps of every request around its handler.
//!
//! panic → request info → authentication → audit → impersonation → flow control → authorization → body
//! limit → time limit → handler → warnings → metrics. Plain functions run the steps, instead of a tower
//! of layers, because the order is the contract and should be easy to read.

pub mod authorization;
mod body;
mod deadline;
mod gate;
mod handle;
mod impersonation;
mod request_info;
mod warnings;

pub use crate::authz::{Attributes, Authorizer, refusal};
pub use gate::{Gate, Head};
pub use handle::handle;
pub use request_info::{Path, ResourcePath};
pub use warnings::add as add_warnings;
