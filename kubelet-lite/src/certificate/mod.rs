//! Certificates of a standalone kubelet: joining (TLS bootstrap) and rotation.
//!
//! ```text
//! bootstrap kubeconfig (token) ──► key, request ──► approved, signed
//!                                                          │
//!    kubeconfig, names the files ◄── <cert-dir> ◄──────────┘
//!        │                           ├ kubelet-client-current.pem
//!        │                           ├ kubelet-server-current.pem
//!        │                           └ ca.crt, crl.pem
//!        └──► client ──► requests for the serving certificate, renewals of both
//! ```
//!
//! The files hold the state: connections and the listener reload them when they change. A start
//! uses what it finds; if the client certificate has expired, a new one is requested with the host
//! key or the bootstrap kubeconfig. Apart from `host.key` and `crl.pem`, the layout of the directory is upstream's.

pub mod authority;
mod binding;
mod bootstrap;
mod error;
mod join;
mod renewal;
mod request;
pub mod revocations;
mod rollover;
mod rotation;
mod spec;
mod store;

pub use binding::{keep as keep_binding, returning_host};
pub use bootstrap::Bootstrap;
pub use error::Error;
pub use join::{Joined, Paths, join};
pub use rotation::Rotation;
pub(crate) use rotation::renewal_failures;
pub use spec::CertificateSpec;
pub use store::Store;
