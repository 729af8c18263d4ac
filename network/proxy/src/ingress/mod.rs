//! An ingress controller and its reverse proxy, for the IngressClass `coracle`.
//!
//! `run` builds the `routes` and `certificates` whenever an object changes, from the oldest Ingress to the
//! youngest; each rule has the `settings` from its Ingress's `annotations`, and an `expression` if the `budget`
//! allows. A change of endpoints only updates its `backend`. `forward` normalizes the `host` and `path` of each
//! request, checks its `access` and its `destination`, and sends it by `transport` straight to an endpoint.

mod access;
mod annotations;
mod backend;
mod budget;
mod canary;
mod certificates;
mod classes;
mod destination;
mod expression;
mod external;
mod forward;
#[cfg(test)]
mod forward_test;
mod headers;
mod host;
#[cfg(test)]
mod nginx_test;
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
pub use run::{Listeners, Origins, run};
pub(crate) use views::{Ingress, IngressClass};
