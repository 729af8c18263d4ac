//! Verification of client certificates: the chain, then allowed names and revocation.

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, SignatureScheme};
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::chain::{Role, Roots};
use crate::handshake::key_only;
use crate::live::Revoked;
use crate::tls::ClientAuth;
use crate::x509::AlternativeNames;

/// Restriction by name among the certificates that the authority signed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Allowed {
    #[default]
    Anyone,
    /// Any of these common names.
    CommonNames(Vec<String>),
    /// Any of these host names or addresses among the alternative names.
    HostNames(Vec<String>),
}

impl Allowed {
    fn accepts(&self, certificate: &CertificateDer<'_>) -> bool {
        match self {
            Allowed::Anyone => true,
            Allowed::CommonNames(names) => {
                common_name(certificate).is_some_and(|name| names.contains(&name))
            }
            Allowed::HostNames(names) => {
                let own = AlternativeNames::of(certificate);
                names.iter().any(|name| own.covers(name))
            }
        }
    }
}

/// The common name in a certificate's subject, which etcd uses as the user name. Of several the last,
/// as in Go.
pub fn common_name(certificate: &CertificateDer<'_>) -> Option<String> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let name = certificate.subject().iter_common_name().last()?.as_str().ok()?;
    Some(name.to_owned())
}

/// The check of the chain, followed by etcd's checks of names and revocation.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    pub roots: Roots,
    /// The subjects of `roots`, by which a client chooses its certificate.
    pub hints: Vec<DistinguishedName>,
    pub demand: ClientAuth,
    pub algorithms: WebPkiSupportedAlgorithms,
    pub allowed: Allowed,
    pub revoked: Revoked,
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.demand == ClientAuth::Required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.hints
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        self.roots.verify(end_entity, intermediates, Role::Client, now)?;
        if !self.allowed.accepts(end_entity) {
            return Err(CertificateError::ApplicationVerificationFailure.into());
        }
        if self.revoked.names(end_entity) || self.revoked.names_any_of(intermediates) {
            return Err(CertificateError::Revoked.into());
        }
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, &key_only(certificate)?, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, &key_only(certificate)?, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
