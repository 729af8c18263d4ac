//! PKCS#10 certificate requests.

use rcgen::CertificateParams;
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::prelude::FromDer;

use super::algorithm::SignatureAlgorithm;
use super::draft::{Draft, field};
use super::error::Error;
use super::extensions::{self, BasicConstraints, Extension};
use super::identifier::{ObjectIdentifier, oid};
use super::key::PrivateKey;
use super::names::AlternativeNames;
use super::pem;
use super::rcgen_keys::Signer;
use super::signature::verify_parsed;
use super::subject::Subject;
use super::usage::{ExtendedKeyUsage, KeyUsages};

const LABELS: [&str; 2] = ["CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST"];

/// A request with a verified signature, which proves possession of the key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    der: Vec<u8>,
    subject: Subject,
    alternative_names: AlternativeNames,
    public_key: Vec<u8>,
    extensions: Vec<Extension>,
    signature_algorithm: SignatureAlgorithm,
    signed_part: Vec<u8>,
    signature: Vec<u8>,
}

impl Request {
    pub fn from_pem(text: &str) -> Result<Self, Error> {
        Self::from_der(&pem::first(text, &LABELS, "a certificate request")?)
    }

    pub fn from_der(der: &[u8]) -> Result<Self, Error> {
        let (rest, request) = X509CertificationRequest::from_der(der)
            .map_err(|error| Error::malformed("certificate request", error))?;
        if !rest.is_empty() {
            return Err(Error::malformed("certificate request", "bytes follow it"));
        }
        let info = &request.certification_request_info;
        verify_parsed(
            "certificate request",
            &info.subject_pki,
            &request.signature_algorithm,
            info.raw,
            &request.signature_value.data,
        )?;
        let extensions = requested_extensions(&request)?;
        let alternative_names = alternative_names(&extensions)?;
        let algorithm = request.signature_algorithm.algorithm.as_bytes();
        Ok(Self {
            der: der.to_vec(),
            subject: Subject::parsed(&info.subject),
            alternative_names,
            public_key: info.subject_pki.raw.to_vec(),
            extensions,
            signature_algorithm: SignatureAlgorithm::of(&ObjectIdentifier::from_bytes(algorithm)),
            signed_part: info.raw.to_vec(),
            signature: request.signature_value.data.to_vec(),
        })
    }

    /// Makes and signs a request for the alternative names and `extensions`.
    pub fn new(
        key: &PrivateKey,
        subject: &Subject,
        alternative_names: &AlternativeNames,
        extensions: &[Extension],
    ) -> Result<Self, Error> {
        let mut params = CertificateParams::default();
        params.custom_extensions = extensions.iter().map(custom).collect::<Result<_, _>>()?;
        Self::sign(key, subject, alternative_names, params)
    }

    /// Makes and signs a request for the alternative names and usages.
    pub(crate) fn with_usages(
        key: &PrivateKey,
        subject: &Subject,
        alternative_names: &AlternativeNames,
        usages: KeyUsages,
        extended: &[ExtendedKeyUsage],
    ) -> Result<Self, Error> {
        let mut params = CertificateParams::default();
        params.key_usages = usages.to_rcgen();
        match ExtendedKeyUsage::all_to_rcgen(extended) {
            Some(extended) => params.extended_key_usages = extended,
            None => {
                params.custom_extensions = vec![custom(&Extension::extended_key_usage(extended))?]
            }
        }
        Self::sign(key, subject, alternative_names, params)
    }

    fn sign(
        key: &PrivateKey,
        subject: &Subject,
        alternative_names: &AlternativeNames,
        mut params: CertificateParams,
    ) -> Result<Self, Error> {
        params.distinguished_name = subject.to_rcgen();
        params.subject_alt_names = alternative_names.to_rcgen()?;
        let mut draft = Draft::new(params.serialize_request(&Signer::new(key)?)?.der())?;
        draft.set(field::REQUEST_SUBJECT, subject.to_der());
        Self::from_der(&draft.finish(key)?)
    }

    pub fn to_pem(&self) -> String {
        pem::encode(LABELS[0], &self.der)
    }

    pub fn der(&self) -> &[u8] {
        &self.der
    }

    pub fn subject(&self) -> &Subject {
        &self.subject
    }

    pub fn alternative_names(&self) -> &AlternativeNames {
        &self.alternative_names
    }

    /// The SubjectPublicKeyInfo.
    pub fn public_key_der(&self) -> &[u8] {
        &self.public_key
    }

    /// All requested extensions, including the alternative names.
    pub fn extensions(&self) -> &[Extension] {
        &self.extensions
    }

    pub fn extension(&self, identifier: &ObjectIdentifier) -> Option<&Extension> {
        self.extensions.iter().find(|extension| extension.identifier == *identifier)
    }

    /// None if the request has no such extension.
    pub fn basic_constraints(&self) -> Result<Option<BasicConstraints>, Error> {
        let extension = self.extension(&oid::basic_constraints());
        extension.map(Extension::as_basic_constraints).transpose()
    }

    /// The bytes that are signed.
    pub fn signed_part(&self) -> &[u8] {
        &self.signed_part
    }

    pub fn signature(&self) -> &[u8] {
        &self.signature
    }

    pub fn signature_algorithm(&self) -> &SignatureAlgorithm {
        &self.signature_algorithm
    }
}

fn custom(extension: &Extension) -> Result<rcgen::CustomExtension, Error> {
    extension.to_rcgen().ok_or_else(|| Error::Unusable {
        field: "the identifier of a requested extension",
        value: extension.identifier.to_string(),
        reason: "one of its numbers is too large",
    })
}

fn requested_extensions(request: &X509CertificationRequest<'_>) -> Result<Vec<Extension>, Error> {
    let wanted = oid::extension_request();
    let attributes = request.certification_request_info.attributes();
    let Some(attribute) =
        attributes.iter().find(|attribute| attribute.oid.as_bytes() == wanted.as_bytes())
    else {
        return Ok(Vec::new());
    };
    extensions::parse_requested(attribute.value)
}

fn alternative_names(extensions: &[Extension]) -> Result<AlternativeNames, Error> {
    let wanted = oid::subject_alternative_name();
    match extensions.iter().find(|extension| extension.identifier == wanted) {
        Some(extension) => AlternativeNames::of_value(&extension.value),
        None => Ok(AlternativeNames::default()),
    }
}
