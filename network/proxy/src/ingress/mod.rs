//! An ingress controller and its reverse proxy, for the IngressClass `coracle`.
//!
//! `run` builds the `routes` and `certificates` whenever an object changes, from the oldest Ingress to the
//! youngest; each rule has the `settings` from its Ingress's `annotations`. `forward` normalizes the `host` and
//! `path` of each request, checks its `access`, and sends it by `transport` straight to an endpoint.

mod access;
mod annotations;
mod backend;
mod canary;
mod certificates;
mod classes;
mod external;
mod forward;
#[cfg(test)]
mod forward_test;
mod headers;
mod host;
mod passwords;
mod path;
mod pattern;
mod rewrite;
mod routes;
#[cfg(test)]
mod routes_test;
mod run;
mod secrets;
mod settings;
mod transport;
mod upload;
mod views;

pub(crate) use classes::unserved;
pub use run::{Listeners, run};
pub(crate) use views::{Ingress, IngressClass};
