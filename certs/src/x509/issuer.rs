//! Signing certificates, by an authority or by a certificate's own key.

use super::asn1_time;
use super::certificate::{Certificate, key_identifier};
use super::error::Error;
use super::key::PrivateKey;
use super::names::context;
use super::serial::Serial;
use super::subject::Subject;
use super::template::Template;

#[derive(Debug)]
pub struct Issuer {
    certificate: Certificate,
    key: PrivateKey,
}

impl Issuer {
    /// Fails if the key does not belong to the certificate. The caller checks validity and CA flag:
    /// CFSSL signs without these checks.
    pub fn new(certificate: Certificate, key: PrivateKey) -> Result<Self, Error> {
        if !key.fits(&certificate) {
            return Err(Error::KeyMismatch);
        }
        Ok(Self { certificate, key })
    }

    pub fn from_pem(certificate: &str, key: &str) -> Result<Self, Error> {
        Self::new(Certificate::from_pem(certificate)?, PrivateKey::from_pem(key)?)
    }

    pub fn certificate(&self) -> &Certificate {
        &self.certificate
    }

    pub fn key(&self) -> &PrivateKey {
        &self.key
    }

    /// Signs a certificate by `template` for `public_key`, a SubjectPublicKeyInfo.
    pub fn sign(&self, template: &Template, public_key: &[u8]) -> Result<Certificate, Error> {
        let authority_key = self.certificate.subject_key_id();
        build(template, public_key, self.certificate.subject(), authority_key, &self.key)
    }
}

/// Makes a self-signed certificate.
pub fn self_sign(template: &Template, key: &PrivateKey) -> Result<Certificate, Error> {
    build(template, key.public_key_der(), &template.subject, None, key)
}

/// Encodes the certificate and signs it with `key`.
fn build(
    template: &Template,
    public_key: &[u8],
    issuer: &Subject,
    authority_key: Option<&[u8]>,
    key: &PrivateKey,
) -> Result<Certificate, Error> {
    let serial = match &template.serial {
        Some(serial) => serial.clone(),
        None => Serial::random()?,
    };
    let extensions = template.extensions(&key_identifier(public_key)?, authority_key);
    let contents = yasna::construct_der(|writer| {
        writer.write_sequence(|writer| {
            const VERSION_3: u8 = 2;
            writer.next().write_tagged(context(0), |writer| writer.write_u8(VERSION_3));
            serial.write(writer.next());
            key.signature_algorithm().write(writer.next());
            issuer.write(writer.next());
            writer.next().write_sequence(|writer| {
                asn1_time::write(writer.next(), template.not_before);
                asn1_time::write(writer.next(), template.not_after);
            });
            template.subject.write(writer.next());
            writer.next().write_der(public_key);
            writer.next().write_tagged(context(3), |writer| {
                writer.write_sequence(|writer| {
                    extensions.iter().for_each(|extension| extension.write(writer.next()));
                });
            });
        });
    });
    let signature = key.sign(&contents)?;
    Certificate::from_der(&yasna::construct_der(|writer| {
        writer.write_sequence(|writer| {
            writer.next().write_der(&contents);
            key.signature_algorithm().write(writer.next());
            writer.next().write_bitvec_bytes(&signature, signature.len() * 8);
        });
    }))
}
