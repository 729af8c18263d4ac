//! Signing certificates, by an authority or by a certificate's own key.

use super::certificate::Certificate;
use super::draft::{Draft, field};
use super::error::Error;
use super::extensions::Extension;
use super::key::PrivateKey;
use super::rcgen_keys::{PublicKey, Signer};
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
        let (name, key_id) = (self.certificate.subject(), self.certificate.subject_key_id());
        let draft = draft(template, public_key, name, key_id, &self.key)?;
        Certificate::from_der(&draft.finish(&self.key)?)
    }
}

/// Makes a self-signed certificate.
pub fn self_sign(template: &Template, key: &PrivateKey) -> Result<Certificate, Error> {
    let draft = draft(template, key.public_key_der(), &template.subject, None, key)?;
    Certificate::from_der(&draft.finish(key)?)
}

/// Has rcgen make the certificate, and amends what differs from the template.
pub(super) fn draft(
    template: &Template,
    public_key: &[u8],
    issuer: &Subject,
    authority_key: Option<&[u8]>,
    key: &PrivateKey,
) -> Result<Draft, Error> {
    let subject_key = PublicKey::from_der(public_key)?;
    let (mut params, extensions) = template.to_rcgen()?;
    params.custom_extensions = extensions.iter().filter_map(Extension::to_rcgen).collect();
    params.key_identifier_method = rcgen::KeyIdMethod::PreSpecified(subject_key.identifier());
    params.use_authority_key_identifier_extension = authority_key.is_some();
    let signer = Signer::new(key)?.into_issuer(issuer, authority_key.unwrap_or_default());

    let mut draft = Draft::new(params.signed_by(&subject_key, &signer)?.der())?;
    draft.set(field::CERTIFICATE_ISSUER, issuer.to_der());
    draft.set(field::CERTIFICATE_SUBJECT, template.subject.to_der());
    draft.set(field::CERTIFICATE_KEY, public_key.to_vec());
    draft.set_extensions(&extensions)?;
    Ok(draft)
}
