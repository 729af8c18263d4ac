//! TLS for a listener whose clients are users or front proxies, which have different authorities.

use std::sync::Arc;

use certs::LiveServer;
use certs::handshake::key_only;
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, ServerConfig,
    SignatureScheme,
};

use crate::authn::Authentication;

/// The serving certificate of `tls`, with the client authorities of `settings`.
pub fn accepting_proxies(tls: LiveServer, settings: Arc<Authentication>) -> LiveServer {
    let base = tls.current();
    let provider = base.crypto_provider().clone();
    let handshake = Arc::new(Handshake {
        tls,
        settings,
        algorithms: provider.signature_verification_algorithms,
    });
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("the provider serves a listener already")
        .with_client_cert_verifier(handshake.clone())
        .with_cert_resolver(handshake);
    config.alpn_protocols.clone_from(&base.alpn_protocols);
    Arc::new(config).into()
}

struct Handshake {
    tls: LiveServer,
    settings: Arc<Authentication>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl std::fmt::Debug for Handshake {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Handshake")
    }
}

impl ResolvesServerCert for Handshake {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.tls.current().cert_resolver.resolve(hello)
    }
}

impl ClientCertVerifier for Handshake {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    /// None: the authorities change with their files.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        rest: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let chain = [std::slice::from_ref(leaf), rest].concat();
        if self.settings.is_user(&chain) || self.settings.is_proxy(&chain) {
            return Ok(ClientCertVerified::assertion());
        }
        // A refused key is the better reason.
        key_only(leaf)?;
        Err(CertificateError::UnknownIssuer.into())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, &key_only(certificate)?, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, &key_only(certificate)?, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
