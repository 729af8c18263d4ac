//! Identity and expiry of a verified client certificate.

use std::time::{Duration, SystemTime};

use aws_lc_rs::digest::{SHA256, digest};
use objects::Identity;
use objects::identity::CREDENTIAL_ID;
use rustls::pki_types::CertificateDer;
use x509_parser::prelude::{FromDer, X509Certificate};

/// The subject's CN is the user, each O a group, as upstream. With several CNs the last one counts,
/// as in Go and in the approval and signing of requests; otherwise a certificate could be approved
/// for one user and accepted as another. `None` for a certificate without a CN, whose requests are
/// anonymous.
pub fn identity_of(certificate: &CertificateDer<'_>) -> Option<Identity> {
    let fingerprint = digest(&SHA256, certificate);
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let subject = certificate.subject();
    let user = subject.iter_common_name().last()?.as_str().ok()?;
    if user.is_empty() {
        return None;
    }
    let mut groups: Vec<String> = subject
        .iter_organization()
        .filter_map(|organization| organization.as_str().ok())
        .map(str::to_owned)
        .collect();
    groups.push("system:authenticated".to_owned());
    let identity = Identity { user: user.to_owned(), groups, ..Identity::default() };
    let fingerprint = data_encoding::HEXLOWER.encode(fingerprint.as_ref());
    Some(identity.with(CREDENTIAL_ID, format!("X509SHA256={fingerprint}")))
}

/// Expiry of the client's certificate, in the extensions of its requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientCertificateExpiry(SystemTime);

impl ClientCertificateExpiry {
    pub fn has_passed(self, now: SystemTime) -> bool {
        now > self.0
    }

    /// Remaining time; zero after the expiry.
    pub fn left(self, now: SystemTime) -> Duration {
        self.0.duration_since(now).unwrap_or_default()
    }
}

/// `None` if the certificate cannot be parsed; it then has no identity either.
pub fn expiry_of(certificate: &CertificateDer<'_>) -> Option<ClientCertificateExpiry> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let seconds = u64::try_from(certificate.validity().not_after.timestamp()).ok()?;
    Some(ClientCertificateExpiry(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)))
}

#[cfg(test)]
mod tests {
    use certs::x509::{KeyAlgorithm, PrivateKey, Subject, Template, self_sign};

    use super::*;

    fn certificate(name: Option<&str>, organizations: &[&str]) -> CertificateDer<'static> {
        let key = PrivateKey::generate(KeyAlgorithm::default()).unwrap();
        let subject = Subject::new(name.unwrap_or_default(), organizations);
        let now = time::OffsetDateTime::now_utc();
        let template = Template::new(subject, now, now + time::Duration::DAY);
        self_sign(&template, &key).unwrap().der().to_vec().into()
    }

    #[test]
    fn subjects_name_user_and_groups() {
        let identity = identity_of(&certificate(Some("admin"), &["system:masters"])).unwrap();
        assert_eq!(identity.user, "admin");
        assert_eq!(identity.groups, ["system:masters", "system:authenticated"]);
        let id = &identity.extra[CREDENTIAL_ID][0];
        assert!(id.starts_with("X509SHA256=") && id.len() == 11 + 64, "{id}");
        assert_eq!(identity_of(&certificate(None, &["system:masters"])), None);
    }
}
