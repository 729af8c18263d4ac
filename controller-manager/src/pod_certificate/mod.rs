//! PodCertificateRequests: the signer `coracle.dev/pod-identity`, and the removal of old requests.
//!
//! The signer has an authority of its own. With the cluster's, every pod would have a certificate that the
//! API and the kubelets accept.

mod authority;
mod controller;
mod sign;

pub use controller::run;

const SIGNER: &str = "coracle.dev/pod-identity";
