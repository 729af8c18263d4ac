//! ConfigMap `kube-root-ca.crt` in each namespace: the CA with which Pods verify the API server.

mod controller;
mod plan;

pub use controller::{NAME, run};
