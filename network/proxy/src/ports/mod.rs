//! The owner of the servers' ports 80 and 443, in a cluster with k3s's Traefik (`docs/design/network.md`).
//!
//! ```text
//! flags, Ingresses, Traefik ─► decision ─► keeper ─► Traefik's IngressClass ─► edge, load balancer, diagnosis
//! ```
//!
//! Every server decides from the same objects, so none needs a Lease.

mod decision;
#[cfg(test)]
mod decision_test;
mod keeper;
mod traefik;

pub use keeper::{Server, keep};
