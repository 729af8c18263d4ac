//! Client certificates that are themselves among the trusted authorities.
//!
//! Go, and so etcd, accepts such a certificate; webpki refuses every authority as a client. Its
//! holder has the authority's key and could sign itself a client certificate, so accepting it
//! grants nothing more.

use rustls::RootCertStore;
use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::prelude::{ASN1Time, ExtendedKeyUsage, FromDer, X509Certificate};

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

#[cfg(test)]
mod tests {
    use rustls::server::danger::ClientCertVerifier;
    use time::{Duration, OffsetDateTime};

    use super::*;
    use crate::clients::ClientVerifier;
    use crate::protocol::Protocol;
    use crate::tls;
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

    fn verifier(trusted: &CertificateDer<'static>) -> ClientVerifier {
        let mut roots = RootCertStore::empty();
        roots.add(trusted.clone()).expect("an authority is trusted");
        tls::client_verifier(roots, tls::ClientAuth::Required, &Protocol::default())
            .expect("there is an authority")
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
