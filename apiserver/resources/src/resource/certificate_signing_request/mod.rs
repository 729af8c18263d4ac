//! CertificateSigningRequests: row, validation, cells and names of signers.
//!
//! The PKCS#10 request and the issued certificate are checked by the apiserver, since that takes
//! cryptography.

mod cells;
mod conditions;
mod signer_name;
mod strategy;

pub use conditions::{APPROVED, DENIED, FAILED, find as condition};
pub use strategy::row;

pub(super) use signer_name::validate as validate_signer_name;

/// Group and plural of the resource.
pub const GROUP: &str = "certificates.k8s.io";
pub const PLURAL: &str = "certificatesigningrequests";

/// Signer of client certificates for anyone but administrators.
pub const APISERVER_CLIENT: &str = "kubernetes.io/kube-apiserver-client";
/// Signer of kubelets' client certificates.
pub const APISERVER_CLIENT_KUBELET: &str = "kubernetes.io/kube-apiserver-client-kubelet";
/// Signer of kubelets' serving certificates.
pub const KUBELET_SERVING: &str = "kubernetes.io/kubelet-serving";
/// Signer of the beta API that signed anything; not allowed in v1.
pub const LEGACY_UNKNOWN: &str = "kubernetes.io/legacy-unknown";
