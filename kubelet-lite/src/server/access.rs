//! Authorization of the kubelet's server.
//!
//! Upstream asks the apiserver (`nodes/proxy` by SubjectAccessReview). Here only administrators and
//! the apiserver itself, who hold that right in every cluster, are allowed. Other certificates of
//! the cluster, another node's for example, are refused.

use api::Identity;
use axum::Router;
use axum::http::StatusCode;
use rustls::pki_types::CertificateDer;
use x509_parser::prelude::{FromDer, X509Certificate};

/// Common name of the apiserver's client certificate in kubeadm's PKI.
const APISERVER: &str = "kube-apiserver-kubelet-client";
const ADMINISTRATORS: [&str; 2] = ["system:masters", "kubeadm:cluster-admins"];

/// The user is the subject's CN (the last one, as in Go), each O is a group. `None` without a CN.
pub fn identity_of(certificate: &CertificateDer<'_>) -> Option<Identity> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let subject = certificate.subject();
    let user = subject.iter_common_name().last()?.as_str().ok()?.to_owned();
    let groups = subject.iter_organization().filter_map(|name| name.as_str().ok());
    Some(Identity { user, groups: groups.map(str::to_owned).collect(), ..Identity::default() })
}

pub fn is_authorized(caller: &Identity) -> bool {
    caller.user == APISERVER || ADMINISTRATORS.iter().any(|group| caller.is_in(group))
}

/// Answers every request with 403.
pub fn forbidden(caller: Option<&Identity>) -> Router {
    let user = caller.map_or("system:anonymous", |caller| caller.user.as_str());
    let message =
        format!("Forbidden (user={user}, verb=get, resource=nodes, subresource(s)=[proxy])");
    Router::new().fallback(move || std::future::ready((StatusCode::FORBIDDEN, message.clone())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn administrators_and_the_apiserver_may() {
        assert!(is_authorized(&Identity::new(APISERVER, &[])));
        assert!(is_authorized(&Identity::new("admin", &["system:masters"])));
        assert!(!is_authorized(&Identity::node("n2")));
    }
}
