//! The client of the API.
//!
//! A plain client does not do here: a server that answers without a quorum has to be left for another.

mod api;
pub mod link;
mod server;

pub use api::Api;
pub use server::{Answer, failed};
