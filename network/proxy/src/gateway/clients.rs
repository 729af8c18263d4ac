//! The check of clients' certificates.

use std::sync::Arc;

use data_encoding::BASE64;
use http::HeaderValue;
use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use crate::edge::keys::{Authorities, Checksum, Keys};
use crate::edge::visit::Visit;

#[derive(Clone, Debug)]
pub struct Clients {
    verifier: Arc<dyn ClientCertVerifier>,
    authorities: Checksum,
    /// If not, clients without a valid certificate pass too, and the backend decides.
    pub is_required: bool,
}

impl Clients {
    pub fn new(keys: &mut Keys, authorities: &Authorities, is_required: bool) -> Option<Self> {
        Some(Self {
            verifier: keys.verifier(authorities)?,
            authorities: authorities.checksum,
            is_required,
        })
    }

    /// The client's certificate in the form of RFC 9440, if it is valid. A connection outlives the listener that
    /// has greeted it, so each request asks. That costs a verification only when the authorities have changed.
    pub fn certificate(&self, visit: &Visit) -> Option<HeaderValue> {
        let (leaf, rest) = visit.client.certificates.as_ref()?.0.split_first()?;
        visit.verdict(self.authorities, || {
            self.verifier.verify_client_cert(leaf, rest, UnixTime::now()).ok()?;
            format!(":{}:", BASE64.encode(leaf)).try_into().ok()
        })
    }
}

/// The client always has to hold the key of the certificate that it shows.
impl ClientCertVerifier for Clients {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.verifier.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        rest: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        match self.is_required {
            true => self.verifier.verify_client_cert(leaf, rest, now),
            false => Ok(ClientCertVerified::assertion()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.verifier.supported_verify_schemes()
    }
}
