//! PodCertificateRequests: the signer `coracle.io/pod-identity`, and the removal of old requests.
//!
//! The signer has an authority of its own. With the cluster's, every pod would have a certificate that the
//! API and the kubelets accept.

mod authority;
mod controller;
mod sign;

pub use controller::run;

/// The signer's name, and its former one.
const SIGNERS: [&str; 2] = ["coracle.io/pod-identity", "coracle.dev/pod-identity"];
