//! ConfigMap `kube-root-ca.crt` in each namespace: the CA with which Pods verify the API server.

mod controller;

pub use controller::run;
