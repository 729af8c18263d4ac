//! Verification of servers: the chain, then the name.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, SignatureScheme};

use crate::chain::{Role, Roots};
use crate::handshake::key_only;
use crate::x509::AlternativeNames;

#[derive(Debug)]
pub(crate) struct ServerVerifier {
    /// Without them any certificate is accepted, if the server holds its key.
    roots: Option<Roots>,
    algorithms: WebPkiSupportedAlgorithms,
    /// Hosts and URIs of which the certificate needs one, in place of the name that the client asks for.
    pub names: Option<AlternativeNames>,
}

impl ServerVerifier {
    pub fn new(roots: Option<Roots>, provider: &CryptoProvider) -> Self {
        Self { roots, algorithms: provider.signature_verification_algorithms, names: None }
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Some(roots) = &self.roots else { return Ok(ServerCertVerified::assertion()) };
        roots.verify(end_entity, intermediates, Role::Server, now)?;
        let own = AlternativeNames::of(end_entity);
        let Some(names) = &self.names else {
            if own.covers(&name.to_str()) {
                return Ok(ServerCertVerified::assertion());
            }
            let hosts = own.hosts.iter().map(|host| host.escape_debug().to_string());
            let presented = hosts.chain(own.addresses.iter().map(ToString::to_string)).collect();
            let expected = name.to_owned();
            return Err(CertificateError::NotValidForNameContext { expected, presented }.into());
        };
        if names.hosts.iter().any(|host| own.covers(host))
            || names.uris.iter().any(|uri| own.uris.contains(uri))
        {
            return Ok(ServerCertVerified::assertion());
        }
        Err(CertificateError::NotValidForName.into())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls12_signature(
            message,
            &key_only(certificate)?,
            signature,
            &self.algorithms,
        )
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls13_signature(
            message,
            &key_only(certificate)?,
            signature,
            &self.algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
