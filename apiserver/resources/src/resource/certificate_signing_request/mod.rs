//! CertificateSigningRequests: row, validation, cells and names of signers.
//!
//! The PKCS#10 request and the issued certificate are checked by the apiserver, since that takes
//! cryptography.

mod cells;
mod conditions;
mod signer_name;
mod strategy;

pub use conditions::find as condition;
pub use objects::signing_request::*;
pub use strategy::row;

pub(super) use signer_name::validate as validate_signer_name;

/// Group and plural of the resource.
pub const GROUP: &str = "certificates.k8s.io";
pub const PLURAL: &str = "certificatesigningrequests";
