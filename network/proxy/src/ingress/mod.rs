//! The Ingresses of the class `coracle`, as rules for the [`edge`](crate::edge).
//!
//! `build` makes the `routes` and `certificates`, from the oldest Ingress to the youngest. Each rule has the
//! `settings` from its Ingress's `annotations`, with the `links` to the objects that those name. `serve` takes a
//! request through the `guards`, applies its `rewrite` and `edits`, and chooses a backend by `canary` and `affinity`.

mod access;
mod affinity;
mod aliases;
pub mod annotations;
mod auth_service;
mod auth_url;
mod automatic;
mod backend_tls;
pub mod build;
pub mod canary;
pub mod certificates;
pub mod classes;
mod client_check;
mod cors;
mod edits;
mod error_pages;
pub mod explain;
mod guards;
mod https_only;
pub mod limits;
pub mod links;
mod login_owner;
mod nginx_defaults;
#[cfg(test)]
mod nginx_test;
mod passthrough;
pub mod passwords;
pub mod pattern;
mod relocation;
mod rewrite;
pub mod routes;
#[cfg(test)]
pub mod routes_test;
pub mod serve;
#[cfg(test)]
mod serve_test;
mod settings;
mod snippet;
pub mod status;
mod subrequest;
mod tenants;
mod throttle;
mod variables;
pub mod views;

pub use classes::unserved;
pub use views::{Ingress, IngressClass};
