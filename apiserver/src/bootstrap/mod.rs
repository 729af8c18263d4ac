//! Creation and repair of the objects that every cluster has.

mod addresses;
mod api_services;
mod objects;
mod run;
mod write;

pub use api_services::keep as keep_api_services;
pub use run::{BootstrapError, keep, run};
