//! An ingress controller and its reverse proxy, for the IngressClass `coracle`.
//!
//! `run` builds the `routes` and `certificates` whenever an object changes; `forward` serves each request
//! with the latest ones, straight to an endpoint.

mod certificates;
mod forward;
mod routes;
mod run;
mod views;

pub use run::{Listeners, run};
