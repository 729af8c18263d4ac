//! The handler chain: the steps of every request around its handler.
//!
//! panic → request info → authentication → impersonation → authorization → body limit → time limit
//! → handler → warnings → metrics. One function runs the steps in order, instead of a tower of
//! layers, because the order is the contract and should be readable in one place.

pub mod authorization;
mod body;
mod deadline;
mod gate;
mod handle;
mod impersonation;
mod request_info;
mod warnings;

pub use crate::authz::{Attributes, Authorizer, refusal};
pub use handle::handle;
pub use request_info::{Path, ResourcePath};
pub use warnings::add as add_warnings;
