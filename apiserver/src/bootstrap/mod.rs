//! Creation and repair of the objects that every cluster has.

mod addresses;
mod api_services;
mod objects;
mod run;
mod write;

pub use api_services::{keep as keep_api_services, report_availability};
pub use run::{BootstrapError, keep, run};
