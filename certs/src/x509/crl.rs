//! Certificate revocation lists (RFC 5280, section 5), version 2.

use rcgen::{CertificateRevocationListParams, KeyIdMethod, RevokedCertParams, SerialNumber};
use time::{Duration, OffsetDateTime};

use super::asn1_time::whole_seconds;
use super::draft::{Draft, field};
use super::error::Error;
use super::issuer::Issuer;
use super::rcgen_keys::Signer;
use super::reason::Reason;
use super::serial::Serial;

/// One entry of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RevokedCertificate {
    pub serial: Serial,
    pub at: OffsetDateTime,
    pub reason: Reason,
}

/// Contents of a list. The issuer is added on signing.
#[derive(Clone, Debug)]
pub struct RevocationList {
    pub revoked: Vec<RevokedCertificate>,
    pub this_update: OffsetDateTime,
    pub next_update: OffsetDateTime,
    /// Sequence number; must increase with each list of an issuer.
    pub number: u64,
}

impl RevocationList {
    /// The DER of the list, signed.
    pub fn sign(&self, issuer: &Issuer) -> Result<Vec<u8>, Error> {
        let (authority, signer) = (issuer.certificate(), Signer::new(issuer.key())?);
        let key_id =
            authority.subject_key_id().map_or_else(|| signer.public.identifier(), Vec::from);
        let signer = signer.into_issuer(authority.subject(), &key_id);
        let params = CertificateRevocationListParams {
            this_update: whole_seconds(self.this_update),
            // rcgen refuses equal times, which `crl -expiry 0s` asks for. It writes no fractions.
            next_update: whole_seconds(self.next_update) + Duration::NANOSECOND,
            crl_number: self.number.into(),
            issuing_distribution_point: None,
            revoked_certs: self.revoked.iter().map(RevokedCertificate::to_rcgen).collect(),
            key_identifier_method: KeyIdMethod::PreSpecified(key_id),
        };
        let mut draft = Draft::new(params.signed_by(&signer)?.der())?;
        draft.set(field::LIST_ISSUER, authority.subject().to_der());
        draft.finish(issuer.key())
    }
}

impl RevokedCertificate {
    fn to_rcgen(&self) -> RevokedCertParams {
        RevokedCertParams {
            serial_number: SerialNumber::from_slice(self.serial.as_bytes()),
            revocation_time: whole_seconds(self.at),
            reason_code: Some(self.reason.to_rcgen()),
            invalidity_date: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::x509::{KeyAlgorithm, test_issuer};
    use x509_parser::prelude::{FromDer, X509Certificate};
    use x509_parser::revocation_list::CertificateRevocationList;

    fn at(seconds: i64) -> OffsetDateTime {
        OffsetDateTime::from_unix_timestamp(seconds).expect("a time")
    }

    #[test]
    fn a_signed_list_is_read_back() {
        for algorithm in [
            KeyAlgorithm::EcdsaP256,
            KeyAlgorithm::EcdsaP384,
            KeyAlgorithm::Rsa(2048),
            KeyAlgorithm::Ed25519,
        ] {
            let issuer = test_issuer(algorithm);
            for revoked in [&[][..], &[(1, Reason::Unspecified), (0xff00, Reason::KeyCompromise)]] {
                let revoked: Vec<_> = revoked
                    .iter()
                    .map(|(serial, reason): &(u32, Reason)| RevokedCertificate {
                        serial: Serial::from_bytes(&serial.to_be_bytes()),
                        at: at(1_700_000_000),
                        reason: *reason,
                    })
                    .collect();
                let list = RevocationList {
                    revoked: revoked.clone(),
                    this_update: at(1_700_000_001),
                    next_update: at(2_600_000_000), // After 2049.
                    number: u64::MAX,
                };
                let der = list.sign(&issuer).expect("signed");
                let (rest, read) = CertificateRevocationList::from_der(&der).expect("read");
                assert!(rest.is_empty());
                let certificate = issuer.certificate().der();
                let (_, certificate) = X509Certificate::from_der(certificate).expect("read");
                if algorithm != KeyAlgorithm::Ed25519 {
                    read.verify_signature(certificate.public_key()).expect("verified");
                }
                assert_eq!(read.issuer(), certificate.subject());
                assert_eq!(read.last_update().timestamp(), 1_700_000_001);
                assert_eq!(read.next_update().map(|time| time.timestamp()), Some(2_600_000_000));
                assert_eq!(read.crl_number().map(ToString::to_string), Some(u64::MAX.to_string()));
                let found: Vec<_> = read
                    .iter_revoked_certificates()
                    .map(|entry| RevokedCertificate {
                        serial: Serial::from_bytes(entry.raw_serial()),
                        at: entry.revocation_date.to_datetime(),
                        reason: entry
                            .reason_code()
                            .and_then(|(_, code)| Reason::from_code(code.0.into()))
                            .unwrap_or_default(),
                    })
                    .collect();
                assert_eq!(found, revoked);
            }
        }
    }
}
