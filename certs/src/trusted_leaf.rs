//! Client certificates that are themselves among the trusted authorities.
//!
//! Go, and so etcd, accepts such a certificate; webpki refuses every authority as a client. Its
//! holder has the authority's key and could sign itself a client certificate, so accepting it
//! grants nothing more.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, RootCertStore, SignatureScheme};
use x509_parser::prelude::{ASN1Time, ExtendedKeyUsage, FromDer, X509Certificate};

/// `chain`, which also accepts the certificates of `roots` themselves.
pub(crate) fn accept_roots(
    chain: Arc<dyn ClientCertVerifier>,
    roots: Arc<RootCertStore>,
) -> Arc<dyn ClientCertVerifier> {
    Arc::new(TrustedLeaf { chain, roots })
}

#[derive(Debug)]
struct TrustedLeaf {
    chain: Arc<dyn ClientCertVerifier>,
    roots: Arc<RootCertStore>,
}

/// True if `certificate` has the name and key of one of `roots`, is valid at `now`, and has a usage that
/// `permits` accepts.
pub(crate) fn is_root(
    roots: &RootCertStore,
    certificate: &CertificateDer<'_>,
    now: UnixTime,
    permits: fn(&ExtendedKeyUsage<'_>) -> bool,
) -> bool {
    let mut own = RootCertStore::empty();
    if own.add(certificate.clone().into_owned()).is_err()
        || !own.roots.iter().all(|root| roots.roots.contains(root))
    {
        return false;
    }
    let Ok((_, certificate)) = X509Certificate::from_der(certificate) else { return false };
    let now = i64::try_from(now.as_secs()).ok().and_then(|now| ASN1Time::from_timestamp(now).ok());
    let timely = now.is_some_and(|now| certificate.validity().is_valid_at(now));
    let usage = certificate.extended_key_usage();
    timely
        && usage
            .is_ok_and(|usage| usage.is_none_or(|usage| usage.value.any || permits(usage.value)))
}

impl ClientCertVerifier for TrustedLeaf {
    fn offer_client_auth(&self) -> bool {
        self.chain.offer_client_auth()
    }

    fn client_auth_mandatory(&self) -> bool {
        self.chain.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.chain.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        match self.chain.verify_client_cert(end_entity, intermediates, now) {
            Err(_) if is_root(&self.roots, end_entity, now, |usage| usage.client_auth) => {
                Ok(ClientCertVerified::assertion())
            }
            outcome => outcome,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.chain.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.chain.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chain.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rustls::server::WebPkiClientVerifier;
    use time::{Duration, OffsetDateTime};

    use super::*;
    use crate::x509::{
        AuthorityConstraint, ExtendedKeyUsage, KeyAlgorithm, PrivateKey, Subject, Template,
        self_sign,
    };

    /// A self-signed authority that expires after so many days.
    fn authority(days: i64, usages: Vec<ExtendedKeyUsage>) -> CertificateDer<'static> {
        let key = PrivateKey::generate(KeyAlgorithm::default()).expect("a key is generated");
        let now = OffsetDateTime::now_utc();
        let (start, end) = (now - Duration::days(10), now + Duration::days(days));
        let mut template = Template::new(Subject::new("a", &[]), start, end);
        template.authority = Some(AuthorityConstraint::default());
        template.extended_key_usages = usages;
        self_sign(&template, &key).expect("it is signed").der().to_vec().into()
    }

    fn verifier(trusted: &CertificateDer<'static>) -> Arc<dyn ClientCertVerifier> {
        let mut roots = RootCertStore::empty();
        roots.add(trusted.clone()).expect("an authority is trusted");
        let roots = Arc::new(roots);
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let chain = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), provider);
        accept_roots(chain.build().expect("there is an authority"), roots)
    }

    #[test]
    fn a_trusted_authority_is_accepted_as_a_client() {
        use ExtendedKeyUsage::{ClientAuth, ServerAuth};
        for (days, usages, accepted) in [
            (10, vec![], true),
            (10, vec![ServerAuth, ClientAuth], true),
            (10, vec![ServerAuth], false),
            (-1, vec![], false),
        ] {
            let certificate = authority(days, usages.clone());
            let verified =
                verifier(&certificate).verify_client_cert(&certificate, &[], UnixTime::now());
            assert_eq!(verified.is_ok(), accepted, "{days} days, {usages:?}: {verified:?}");
        }
        let (trusted, other) = (authority(10, vec![]), authority(10, vec![]));
        assert!(verifier(&trusted).verify_client_cert(&other, &[], UnixTime::now()).is_err());
    }
}
