//! Resources of certificates.k8s.io, beside CertificateSigningRequests.

mod cluster_trust_bundle;
mod pod_certificate_request;
mod pod_certificate_status;

use crate::resource::Resource;

pub fn rows() -> Vec<Resource> {
    vec![cluster_trust_bundle::row(), pod_certificate_request::row()]
}
