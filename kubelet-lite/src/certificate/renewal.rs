//! Renewal time of a certificate.

use certs::x509::Certificate;
use jiff::Timestamp;

use super::spec::CertificateSpec;

/// Bounds of the part of its lifetime after which a certificate is renewed, as upstream: spread, so
/// that nodes that joined together do not renew together.
const EARLIEST: f64 = 0.7;
const LATEST: f64 = 0.9;

/// When to renew; `None` means now: the certificate is missing, expired or does not match the spec.
/// `jitter` is within 0..=1.
pub fn renewal_time(
    held: Option<&Certificate>,
    spec: &CertificateSpec,
    now: Timestamp,
    jitter: f64,
) -> Option<Timestamp> {
    let held = held.filter(|certificate| spec.is_satisfied_by(certificate))?;
    let (begin, end) = (held.not_before().unix_timestamp(), held.not_after().unix_timestamp());
    if end <= now.as_second() {
        return None;
    }
    let part = EARLIEST + (LATEST - EARLIEST) * jitter.clamp(0.0, 1.0);
    let life = std::time::Duration::from_secs(u64::try_from(end - begin).ok()?);
    let begin = Timestamp::from_second(begin).ok()?;
    begin.checked_add(life.mul_f64(part)).ok()
}

pub fn has_begun(certificate: &Certificate, now: Timestamp) -> bool {
    certificate.not_before().unix_timestamp() <= now.as_second()
}

pub fn is_expired(certificate: &Certificate, now: Timestamp) -> bool {
    certificate.not_after().unix_timestamp() <= now.as_second()
}

#[cfg(test)]
mod tests {
    use certs::x509::{KeyAlgorithm, PrivateKey, Template, self_sign};
    use time::OffsetDateTime;

    use super::*;

    const BEGIN: i64 = 1_767_225_600;

    fn held(spec: &CertificateSpec, life: i64) -> Certificate {
        let time = |second| OffsetDateTime::from_unix_timestamp(second).expect("a time");
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).expect("a key");
        let mut template = Template::new(spec.subject.clone(), time(BEGIN), time(BEGIN + life));
        template.alternative_names = spec.names.clone();
        self_sign(&template, &key).expect("a certificate")
    }

    #[test]
    fn renewal_is_between_70_and_90_percent_of_the_lifetime() {
        let spec = CertificateSpec::client("n");
        let certificate = held(&spec, 1000);
        let at = |second: i64| Timestamp::from_second(BEGIN + second).expect("a time");
        let due = |now, jitter| renewal_time(Some(&certificate), &spec, at(now), jitter);
        assert_eq!(due(0, 0.0), Some(at(700)));
        assert_eq!(due(0, 1.0), Some(at(900)));
        assert_eq!(due(999, 0.5), Some(at(800)), "late, but not expired");
        assert_eq!(due(1000, 0.5), None);
        assert!(is_expired(&certificate, at(1000)) && !is_expired(&certificate, at(999)));
    }

    #[test]
    fn a_certificate_with_another_subject_or_address_is_renewed_now() {
        let now = Timestamp::from_second(BEGIN).expect("a time");
        let address = |text: &str| [text.parse().expect("an address")];
        let spec = CertificateSpec::serving("n", &address("10.0.0.1"));
        assert_eq!(renewal_time(None, &spec, now, 0.0), None);
        assert!(renewal_time(Some(&held(&spec, 100)), &spec, now, 0.0).is_some());
        for other in [
            CertificateSpec::serving("n", &address("10.0.0.2")),
            CertificateSpec::serving("m", &address("10.0.0.1")),
            CertificateSpec::client("n"),
        ] {
            assert_eq!(renewal_time(Some(&held(&other, 100)), &spec, now, 0.0), None, "{other:?}");
        }
    }
}
