//! The key of a certificate in a handshake.
//!
//! rustls takes the key from a certificate that it decodes with webpki, which refuses some that
//! [the check of chains](crate::Roots) accepts. So it gets a certificate that holds only the key.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, Error, OtherError};
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::chain::check_key;

/// The argument for rustls's checks of a peer's signature. Fails if the key is one that is refused.
pub fn key_only(certificate: &CertificateDer<'_>) -> Result<CertificateDer<'static>, Error> {
    let parsed = parse(certificate)?;
    check_key(&parsed).map_err(CertificateError::from)?;
    Ok(wrap(parsed.public_key().raw))
}

/// Like [`CertifiedKey::from_der`]. A refused key is [`Error::Other`], with a sentence about it.
pub fn certified_key(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, Error> {
    let leaf = parse(chain.first().ok_or(Error::NoCertificatesPresented)?)?;
    check_key(&leaf).map_err(|refusal| Error::Other(OtherError(Arc::new(refusal))))?;
    let checked = CertifiedKey::from_der(vec![wrap(leaf.public_key().raw)], key, provider)?;
    Ok(CertifiedKey::new(chain, checked.key))
}

fn parse(der: &[u8]) -> Result<X509Certificate<'_>, CertificateError> {
    let (_, certificate) = X509Certificate::from_der(der).or(Err(CertificateError::BadEncoding))?;
    Ok(certificate)
}

/// An unsigned certificate whose other fields are empty.
fn wrap(public_key: &[u8]) -> CertificateDer<'static> {
    const VERSION_3: [u8; 5] = [0xa0, 3, 2, 1, 2];
    const EMPTY: [u8; 2] = [0x30, 0];
    let der = yasna::construct_der(|writer| {
        writer.write_sequence(|certificate| {
            certificate.next().write_sequence(|contents| {
                contents.next().write_der(&VERSION_3);
                contents.next().write_u8(1);
                // Algorithm, issuer, validity and subject.
                for _ in 0..4 {
                    contents.next().write_der(&EMPTY);
                }
                contents.next().write_der(public_key);
            });
            certificate.next().write_der(&EMPTY);
            certificate.next().write_bitvec_bytes(&[0], 8);
        });
    });
    der.into()
}
